/** Formats the errors and warnings of documents, with file, line, column and field. */
import type { BelayError, Problem } from '../../../base/error.ts';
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
  readonly document: Pick<SourceDocument, 'file' | 'locate' | 'origin'>;
  readonly title: string;
  /** Such as `was not applied`. */
  readonly what: string;
  readonly error: Pick<BelayError, 'code' | 'message' | 'fix' | 'problems'>;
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
export const isDocumentRefusal = (error: BelayError): boolean =>
  error.problems.length > 0 || REFUSALS.has(error.code);

/** `KIND NAMESPACE/NAME`, with placeholders for missing parts. */
export function titleOf(document: SourceDocument, namespace: string): string {
  const value = document.value as {
    kind?: unknown;
    metadata?: { name?: unknown; namespace?: unknown } | null;
  };
  const place = value.metadata?.namespace ?? namespace;
  const kind = typeof value.kind === 'string' ? value.kind : 'document';
  return `${kind} ${String(place)}/${String(value.metadata?.name ?? `#${document.index + 1}`)}`;
}

/** One report for each parse error. */
export function syntaxReports(problems: readonly SourceProblem[]): readonly Report[] {
  return problems.map(({ file, position, path, message }) => ({
    document: { file, locate: () => position },
    title: '',
    what: 'cannot be read',
    error: {
      code: path === '' ? 'Unreadable' : 'Invalid',
      message,
      fix: undefined,
      problems: [{ path, message }],
    },
  }));
}

/** Reads the files. If one cannot be parsed, it prints the errors and exits with 4. */
export async function readDocuments(
  context: Context,
  files: readonly string[],
): Promise<readonly SourceDocument[]> {
  const { documents, problems } = await readSources(files, context.io.stdin);
  if (problems.length === 0) return documents;
  await report(context, syntaxReports(problems));
  throw new Exit(EXIT.refused);
}

/** Reports the objects that are defined twice. */
export function repeatedNames(documents: readonly SourceDocument[], namespace: string): readonly Report[] {
  const seen = new Map<string, SourceDocument>();
  const reports: Report[] = [];
  for (const document of documents) {
    const id = idOf(document, namespace);
    const first = id === undefined ? undefined : seen.get(id);
    if (id !== undefined && first === undefined) seen.set(id, document);
    if (first === undefined) continue;
    const position = first.locate('metadata.name');
    const message = `${id} is defined twice (first in ${first.file}:${position.line}:${position.column})`;
    const problems = [{ path: 'metadata.name', message }];
    const error = { code: 'Invalid', message, fix: undefined, problems };
    reports.push({ document, title: titleOf(document, namespace), what: 'was not applied', error });
  }
  return reports;
}

/**
 * Reports the databases whose names clash with an earlier document's. The server would notice only after storing the
 * first. Errors that are already in `reported` are omitted.
 */
export function clashingNames(
  documents: readonly SourceDocument[],
  namespace: string,
  reported: readonly Report[],
): readonly Report[] {
  const before: NamedDatabase[] = [];
  const reports: Report[] = [];
  for (const document of documents) {
    const database = databaseOf(document, namespace);
    if (database === null) continue;
    const known = reported
      .filter((each) => each.document === document)
      .flatMap(({ error }) => error.problems);
    const problems = before
      .filter((other) => other.namespace === database.namespace)
      .flatMap((other) => nameClash(database, other) ?? [])
      .map((message) => ({ path: 'metadata.name', message }))
      .filter(({ message }) => !known.some((problem) => problem.message === message));
    before.push(database);
    if (problems.length === 0) continue;
    const error = { code: 'Invalid', message: 'the name is already in use', fix: undefined, problems };
    reports.push({ document, title: titleOf(document, namespace), what: 'was not applied', error });
  }
  return reports;
}

/** Null unless the document is a MongoDB with a name. */
function databaseOf({ value }: SourceDocument, namespace: string): NamedDatabase | null {
  const name = textAt(value, 'metadata', 'name');
  if (textAt(value, 'kind') !== 'MongoDB' || name === undefined) return null;
  return {
    name,
    namespace: textAt(value, 'metadata', 'namespace') ?? namespace,
    spec: mapAt(value, 'spec'),
  };
}

interface NamedDatabase extends NamedSpec {
  readonly namespace: string;
}

function idOf(document: SourceDocument, namespace: string): string | undefined {
  const value = document.value as { metadata?: { namespace?: unknown } | null };
  const given = typeof value.metadata?.namespace === 'string';
  const placed = given ? value : { ...value, metadata: { ...value.metadata, namespace } };
  return documentId(placed);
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
  // The same fields as other errors have (`main.ts`).
  context.terminal.err(
    await asText(
      { code: same ? first?.error.code : 'Invalid', detail, fix: first?.error.fix, errors },
      format,
    ),
  );
}

/** One warning or note, with its position and field. */
export function noteText(document: SourceDocument, kind: string, note: Problem): string {
  const at = document.locate(note.path);
  return `${document.file}:${at.line}:${at.column}  ${kind}  ${note.path}  ${note.message}`;
}
