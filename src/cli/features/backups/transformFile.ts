/** Reads the file of `--transform`. */

import { existsSync } from 'node:fs';
import { usage } from '../../../base/error.ts';
import { parseValues } from '../../../model/input/yaml.ts';
import { type Transform, transformSchema } from '../../../model/kinds/transform.ts';
import { problemsFromIssues } from '../../../model/schema/problems.ts';
import { namesAt } from '../../../model/schema/shapes.ts';
import type { Context } from '../../core/context.ts';
import { refuse, syntaxReports } from '../../core/display/reports.ts';
import { read } from '../../core/input/documents.ts';

/** Prints the problems with their lines, and exits with 4. */
export async function readTransform(context: Context, file: string): Promise<Transform> {
  const example = 'such as: [{collection: shop.customers, update: {$set: {name: "x"}}}]';
  if (file !== '-' && !existsSync(file))
    throw usage(`${file} does not exist`, `pass --transform a file with a list of steps, ${example}`);
  const { documents, problems } = parseValues(await read(file, context.io.stdin), file);
  if (problems.length > 0) return refuse(context, syntaxReports(problems));
  const [document] = documents;
  if (documents.length !== 1 || !Array.isArray(document?.value))
    throw usage(`${file} must have one list of steps`, `write a list, ${example}`);
  const parsed = transformSchema.safeParse(document.value);
  if (parsed.success) return parsed.data;
  const found = problemsFromIssues(parsed.error.issues, document.value, {
    namesAt: (path) => namesAt(transformSchema, path),
  });
  const located = found.map((problem) => ({ ...problem, file, position: document.locate(problem.path) }));
  return refuse(context, syntaxReports(located));
}
