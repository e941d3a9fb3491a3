/** Formats the errors and warnings of documents, with file, line, column and field. */
import { BelayError, type Problem } from '../../../base/error.ts';
import { formatCount } from '../../../base/units.ts';
import { documentId, type SourceDocument, type SourceProblem } from '../../../model/index.ts';
import { mapAt, textAt } from '../../../model/schema/paths.ts';
import { type NamedSpec, nameClash } from '../../../mongodb/plan/spec/nameClash.ts';
import { type Context, structured } from '../context.ts';
import { EXIT, Exit } from '../exit.ts';
import { readSources } from '../input/documents.ts';
import { asText } from '../output.ts';

/** The errors of one document or unreadable file. */
export interface Report {
  readonly document: Pick<SourceDocument, 'file' | 'locate' | 'origin'> & { readonly value?: unknown };
  readonly title: string;
  /** The outcome in words, such as `was not applied`. */
  readonly what: string;
  readonly error: Pick<BelayError, 'code' | 'message' | 'problems'> &
    Partial<Pick<BelayError, 'fix' | 'losses'>>;
}

interface Row {
  readonly file: string;
  readonly line: number;
  readonly column: number;
  readonly path: string;
  readonly message: string;
}

/** The widest that the field column gets. */
const FIELD_WIDTH = 40;

/** The error codes that concern one document and not the whole request. */
const REFUSALS: ReadonlySet<string> = new Set([
  'Invalid',
  'Refused',
  'Conflict',
  'AlreadyExists',
  'BeingDeleted',
  'UnsupportedFeature',
  'TooLarge',
]);

/** The error concerns one document, so the others are still checked. */
export const isDocumentRefusal = (error: unknown): error is BelayError =>
  error instanceof BelayError && (error.problems.length > 0 || REFUSALS.has(error.code));

/** The title is `KIND NAMESPACE/NAME`, with placeholders for missing parts. */
export function reportOn(
  document: SourceDocument,
  namespace: string,
  error: Report['error'],
  what = 'was not applied',
): Report {
  const value = document.value as {
    kind?: unknown;
    metadata?: { name?: unknown; namespace?: unknown } | null;
  };
  const place = value.metadata?.namespace ?? namespace;
  const kind = typeof value.kind === 'string' ? value.kind : 'document';
  const title = `${kind} ${String(place)}/${String(value.metadata?.name ?? `#${document.index + 1}`)}`;
  return { document, title, what, error };
}

/** One report for each parse error. */
export function syntaxReports(problems: readonly SourceProblem[]): readonly Report[] {
  return problems.map(({ file, position, path, message }) => ({
    document: { file, locate: () => position },
    title: '',
    what: 'cannot be read',
    error: { code: path === '' ? 'Unreadable' : 'Invalid', message, problems: [{ path, message }] },
  }));
}

/** Prints the reports and exits with 4. */
export async function refuse(context: Context, reports: readonly Report[]): Promise<never> {
  await report(context, reports);
  throw new Exit(EXIT.refused);
}

/** Reads the files. If one cannot be parsed, it prints the errors and exits with 4. */
export async function readDocuments(
  context: Context,
  files: readonly string[],
): Promise<readonly SourceDocument[]> {
  const { documents, problems } = await readSources(files, context.io.stdin);
  return problems.length === 0 ? documents : refuse(context, syntaxReports(problems));
}

/**
 * Reports the objects that are defined twice, and the databases whose names clash with an earlier document's. The server would
 * notice a clash only after storing the first. Clashes that are already in `reported` are omitted.
 */
export function nameReports(
  documents: readonly SourceDocument[],
  namespace: string,
  reported: readonly Report[],
): readonly Report[] {
  const reportNames = (document: SourceDocument, messages: readonly string[]): readonly Report[] => {
    const problems = messages.map((message) => ({ path: 'metadata.name', message }));
    const error = { code: 'Invalid', message: 'the name is already in use', problems };
    return messages.length === 0 ? [] : [reportOn(document, namespace, error)];
  };
  const ids = documents.map((document) => documentId(document.value, namespace));
  const repeated = documents.flatMap((document, index) => {
    const first = documents[ids.indexOf(ids[index])] ?? document;
    if (ids[index] === undefined || first === document) return [];
    const { line, column } = first.locate('metadata.name');
    return reportNames(document, [
      `${ids[index]} is defined twice (first in ${first.file}:${line}:${column})`,
    ]);
  });
  const databases = documents.flatMap((document) => databaseOf(document, namespace) ?? []);
  const clashing = databases.flatMap((database, index) => {
    const known = reported
      .filter(({ document }) => document === database.document)
      .flatMap(({ error }) => error.problems.map(({ message }) => message));
    const clashes = databases
      .slice(0, index)
      .filter((other) => other.namespace === database.namespace)
      .flatMap((other) => nameClash(database, other) ?? [])
      .filter((message) => !known.includes(message));
    return reportNames(database.document, clashes);
  });
  return [...repeated, ...clashing];
}

interface NamedDatabase extends NamedSpec {
  readonly namespace: string;
  readonly document: SourceDocument;
}

/** Null unless the document is a MongoDB with a name. */
function databaseOf(document: SourceDocument, byDefault: string): NamedDatabase | null {
  const { value } = document;
  const name = textAt(value, 'metadata', 'name');
  const namespace = textAt(value, 'metadata', 'namespace') ?? byDefault;
  if (textAt(value, 'kind') !== 'MongoDB' || name === undefined) return null;
  return { document, name, namespace, spec: mapAt(value, 'spec') };
}

/** Gives findings about a converted document the paths that the user wrote. */
export const atSource = ({ origin }: Report['document'], found: readonly Problem[]): readonly Problem[] =>
  found.map((problem) => ({ ...problem, path: origin?.(problem.path) ?? problem.path }));

/** The warnings of a document's conversion, followed by those of its validation. */
export const warningsOf = (document: SourceDocument, found: readonly Problem[]): readonly Problem[] => [
  ...(document.warnings ?? []),
  ...atSource(document, found),
];

/** Errors about the object that the document names. Others without problems concern the whole document. */
const NAME_ERRORS: ReadonlySet<string> = new Set(['AlreadyExists', 'BeingDeleted', 'Conflict']);

function rowsOf({ document, error }: Report): readonly Row[] {
  const problems =
    error.problems.length > 0
      ? error.problems
      : [{ path: NAME_ERRORS.has(error.code) ? 'metadata.name' : '', message: error.message }];
  return atSource(document, problems)
    .map((p) => ({ file: document.file, ...document.locate(p.path), ...p }))
    .sort((a, b) => a.line - b.line || a.column - b.column);
}

/** One report as text: a headline, then one aligned line for each problem. */
export function reportText(report: Report): string {
  const rows = rowsOf(report);
  const { file } = report.document;
  if (report.title === '')
    return rows
      .map((r) => `${file}:${r.line}:${r.column}  ${r.path && `${r.path}  `}${r.message}`)
      .join('\n');
  const place = Math.max(...rows.map((r) => `${r.line}:${r.column}`.length));
  const field = Math.min(FIELD_WIDTH, Math.max(...rows.map((r) => r.path.length)));
  const count = formatCount(rows.length, 'problem');
  return [
    `${file}: ${report.title} ${report.what}, ${count}`,
    ...rows.map((r) => `  ${`${r.line}:${r.column}`.padEnd(place)}  ${r.path.padEnd(field)}  ${r.message}`),
    ...(report.error.fix === undefined ? [] : [`  fix: ${report.error.fix}`]),
  ].join('\n');
}

/** Prints the reports to stderr, in the requested format. */
export async function report(context: Context, reports: readonly Report[]): Promise<void> {
  const format = structured(context);
  if (format === null) {
    for (const each of reports) context.terminal.err(reportText(each));
    return;
  }
  const errors = reports.flatMap((each) => rowsOf(each).map((row) => ({ ...row, code: each.error.code })));
  if (reports.length === 0) return;
  const [first] = reports;
  const same = reports.every((each) => each.error.code === first?.error.code);
  const detail = `${formatCount(reports.length, 'document')} refused`;
  // The error has the same fields as those that `main.ts` prints.
  const losses = reports.flatMap((each) => each.error.losses ?? []);
  const error = {
    code: same ? first?.error.code : 'Invalid',
    detail,
    fix: first?.error.fix,
    errors,
    ...(losses.length > 0 && { losses }),
  };
  context.terminal.err(await asText(error, format));
}

/** One warning or note, with its position and field. */
export function noteText(document: SourceDocument, kind: string, note: Problem): string {
  const at = document.locate(note.path);
  return `${document.file}:${at.line}:${at.column}  ${kind}  ${note.path}  ${note.message}`;
}
