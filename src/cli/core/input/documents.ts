/** Reads the files, directories and standard input named by `-f`. */
import { createReadStream, existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { BelayError, usage } from '../../../base/error.ts';
import { isExpandable } from '../../../model/convert/otherOperators.ts';
import { INPUT_LIMITS } from '../../../model/input/limits.ts';
import { type ParsedFile, parseDocuments, type SourceDocument } from '../../../model/input/yaml.ts';
import { mapAt } from '../../../model/schema/paths.ts';
import type { Io } from '../io.ts';

/** All documents of the given sources, and a problem with line and column for each unreadable one. */
export async function readSources(files: readonly string[], stdin: Io['stdin']): Promise<ParsedFile> {
  const parsed: ParsedFile[] = [];
  for (const file of files.flatMap(expand)) parsed.push(parseDocuments(await read(file, stdin), file));
  const converted = await Promise.all(parsed.flatMap((file) => file.documents).map(convertSource));
  const documents = converted.flatMap((file) => file.documents);
  const problems = [...parsed, ...converted].flatMap((file) => file.problems);
  if (documents.length === 0 && problems.length === 0) {
    throw usage(`no documents found in ${files.join(', ')}`, 'pass a file with at least one document');
  }
  return { documents, problems };
}

/** Replaces a resource of another operator with the objects that it declares. */
async function convertSource(source: SourceDocument): Promise<ParsedFile> {
  if (!isExpandable(source.value)) return { documents: [source], problems: [] };
  const { expandResource } = await import('../../../model/convert/operators/expand.ts');
  const { documents, problems, warnings } = expandResource(mapAt(source.value));
  return {
    documents: documents.map((document) => ({
      ...source,
      ...document,
      warnings: document.value['kind'] === 'MongoDB' ? warnings : [],
    })),
    problems: problems.map((problem) => ({
      ...problem,
      file: source.file,
      position: source.locate(problem.path),
    })),
  };
}

function expand(file: string): readonly string[] {
  if (file === '-') return [file];
  if (!existsSync(file))
    throw usage(`${file} does not exist`, 'pass -f a file, a directory, or - for standard input');
  if (!statSync(file).isDirectory()) return [file];
  const names = readdirSync(file)
    .filter((name) => /\.(ya?ml|json)$/.test(name))
    .sort();
  if (names.length === 0) throw usage(`${file} contains no .yaml, .yml or .json file`);
  return names.map((name) => path.join(file, name));
}

/** Stops just past the size limit, which the parser then reports. A pipe has no size to check beforehand. */
export async function read(file: string, stdin: Io['stdin']): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  try {
    for await (const chunk of file === '-' ? stdin() : createReadStream(file)) {
      chunks.push(chunk);
      size += chunk.length;
      if (size > INPUT_LIMITS.fileBytes) break;
    }
  } catch (cause) {
    throw new BelayError('Usage', `${file} cannot be read: ${(cause as Error).message}`, {
      retry: 'never',
      cause,
    });
  }
  return Buffer.concat(chunks);
}
