/** The subcommands that need no control plane: explain and convert. */

import { type Problem, usage } from '../../../base/error.ts';
import { withOptionalCertificates } from '../../../model/convert/optionalCertificates.ts';
import {
  convertMongodbCom,
  explain,
  KINDS,
  MONGODB_COM,
  type Validation,
  validate,
} from '../../../model/index.ts';
import { mapAt } from '../../../model/schema/paths.ts';
import { memoryProblems } from '../../../server/objects/memory.ts';
import { type Context, inform, kindOf, printData, printResult } from '../../core/context.ts';
import {
  noteText,
  type Report,
  report,
  reportOn,
  syntaxReports,
  warningsOf,
} from '../../core/display/reports.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { readSources } from '../../core/input/documents.ts';
import { asYamlStream, table } from '../../core/output.ts';

/** `belay explain [KIND[.path]]`. */
export async function explainKind(context: Context, what: string | undefined): Promise<void> {
  if (what === undefined) {
    const kinds = KINDS.map(({ kind, plural, shortNames, description }) => ({
      kind,
      plural,
      shortNames,
      description,
    }));
    const rows = KINDS.map((k) => [k.plural, k.shortNames.join(','), k.kind, k.description]);
    const text = table(['NAME', 'SHORT', 'KIND', 'WHAT IT IS'], rows);
    return printResult(context, kinds, text, KINDS.map((k) => k.plural).join('\n'));
  }
  const found = explain(what);
  if (found.kind === 'unknown') {
    throw usage(found.message, 'list the top-level fields with: belay explain mongodb');
  }
  if (context.output === 'name') {
    const { path, fields } = found.about;
    const names = fields.map((field) => (path === '' ? field.name : `${path}.${field.name}`));
    if (names.length > 0) context.terminal.out(names.join('\n'));
  } else await printResult(context, found.about, found.text.trimEnd());
}

/** `belay convert -f FILE`: prints the documents as belay.dev/v1, and reports the fields that have no equivalent. */
export async function convert(context: Context, files: readonly string[]): Promise<void> {
  const { documents, problems } = await readSources(files, context.io.stdin);
  const reports: Report[] = [...syntaxReports(problems)];
  const converted: unknown[] = [];
  for (const document of documents) {
    const result = validate(document.value);
    if (result.problems.length > 0) {
      const error = { code: 'Invalid', message: '', problems: result.problems };
      reports.push(reportOn(document, context.namespace, error, 'cannot be converted'));
      continue;
    }
    const own = result.object === undefined ? undefined : toBelayDocument(document.value);
    const refusals = memoryProblems(mapAt(own), null).map(({ path, message }) => ({
      path,
      message: `is refused for a new database: ${message}`,
    }));
    const notes = conversionNotes({
      ...result,
      warnings: warningsOf(document, [...result.warnings, ...refusals]),
    });
    for (const note of notes) inform(context, noteText(document, note.kind, note));
    if (own !== undefined) converted.push(own);
  }
  await report(context, reports);
  if (context.output === 'name') context.terminal.out((await Promise.all(converted.map(nameOf))).join('\n'));
  else if (converted.length > 0 && context.output === 'json')
    await printData(context, converted.length === 1 ? converted[0] : converted);
  else if (converted.length > 0) context.terminal.out(await asYamlStream(converted));
  if (reports.length > 0) throw new Exit(EXIT.refused);
}

/** The conversion report, followed by the warnings that are not part of it. */
function conversionNotes({ report, warnings, secret }: Validation): readonly (Problem & { kind: string })[] {
  if (secret !== undefined) {
    const message = `Secret ${secret.name} is omitted from the output; it needs no conversion, so apply the original`;
    return [{ kind: 'warning', path: 'kind', message }];
  }
  const id = ({ path, message }: Problem): string => `${path} ${message}`;
  const reported = new Set(report.map(id));
  const others = warnings.filter((warning) => !reported.has(id(warning)));
  return [...report, ...others.map((warning) => ({ ...warning, kind: 'warning' }))];
}

/** A document's name with its kind, such as `mongodb/orders`. */
async function nameOf(document: unknown): Promise<string> {
  const { kind, metadata } = document as { kind: string; metadata: { name: string } };
  return `${(await kindOf(kind)).plural}/${metadata.name}`;
}

/** Adds no defaults. */
function toBelayDocument(value: unknown): unknown {
  const foreign = (value as { apiVersion?: unknown }).apiVersion === MONGODB_COM;
  return foreign ? withOptionalCertificates(convertMongodbCom(mapAt(value)).document ?? {}) : value;
}
