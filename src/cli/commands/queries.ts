/** `belay queries`, `belay current-ops` and `belay kill-op`. */
import { belay } from '../../base/commandLine.ts';
import { formatCount, formatDuration } from '../../base/units.ts';
import {
  type CurrentOpReport,
  type MemberOp,
  type MissingMember,
  planText,
  type SlowQueryReport,
  stateOf,
  type UnusedIndexReport,
} from '../../protocol/queries.ts';
import { objectPath } from '../connection/client.ts';
import { type Context, structured } from '../context.ts';
import { age, asText, inLine, table } from '../display/output.ts';

const SHORT_SHAPE = 100;

const bare = (word: string): string => word.replace(/^(mongodb|mdb)\//i, '');
const pathOf = ({ namespace }: Context, word: string): string => objectPath('mongodb', namespace, bare(word));
const shortened = (shape: string, wide: boolean): string =>
  wide || shape.length <= SHORT_SHAPE ? shape : `${shape.slice(0, SHORT_SHAPE)}…`;

function warn({ terminal, quiet }: Context, missing: readonly MissingMember[], what: string): void {
  if (quiet) return;
  for (const { member, reason } of missing)
    terminal.err(inLine(`warning: the ${what} of ${member} are missing or incomplete: ${reason}`));
}

export async function queries(
  context: Context,
  name: string,
  { hours, limit }: { readonly hours: number | undefined; readonly limit: number | undefined },
): Promise<void> {
  const { client, terminal } = context;
  const path = pathOf(context, name);
  const query = { ...(hours && { hours: String(hours) }), ...(limit && { limit: String(limit) }) };
  const [slow, unused] = await Promise.all([
    client.get<SlowQueryReport>(`${path}/slow-queries`, query),
    client.get<UnusedIndexReport>(`${path}/unused-indexes`),
  ]);
  warn(context, slow.missing, 'slow queries');
  warn(context, unused.missing, 'index statistics');
  const format = structured(context);
  if (format !== null) return terminal.out(await asText({ ...slow, unusedIndexes: unused }, format));
  const shell = belay(context.namespace, 'connect', bare(name), '--user', 'databaseAdmin');
  const sections = [slowText(context, slow), adviceText(slow, shell), unusedText(context, unused)];
  terminal.out(sections.filter((section) => section !== '').join('\n\n'));
}

function slowText(context: Context, { since, queries, shapes, dropped, missing }: SlowQueryReport): string {
  if (queries.length === 0)
    return `No slow queries since ${since}${missing.length > 0 ? ' on the members that answered' : ''}.`;
  const wide = context.output === 'wide';
  const headings = ['#', 'COUNT', 'TOTAL', 'P95', 'EXAMINED/RESULT', 'LAST', 'PLAN', 'COLLECTION'];
  const rows = queries.map((query, at) => [
    String(at + 1),
    String(query.count),
    formatDuration(query.totalMillis),
    formatDuration(query.p95Millis),
    String(Math.round(query.examinedPerResult)),
    age(query.lastSeen, context.now()),
    wide ? planText(query) : planText(query).replace(/ \{.*?(\}|$)/g, ''),
    query.namespace,
    ...(wide ? [query.members.join(',')] : []),
    `${query.operation} ${shortened(query.shape, wide)}`,
  ]);
  return [
    `Slow queries since ${since}:`,
    table([...headings, ...(wide ? ['MEMBERS'] : []), 'SHAPE'], rows),
    ...(shapes > queries.length
      ? [`${formatCount(shapes - queries.length, 'more shape')}; raise --limit to see them.`]
      : []),
    ...(dropped > 0 ? [`Not counted: ${formatCount(dropped, 'execution')} of minor shapes.`] : []),
  ].join('\n');
}

/** Everything below the heading is valid in mongosh. */
function adviceText({ queries }: SlowQueryReport, shell: string): string {
  const numbered = queries.map((query, at) => ({ ...query, number: `#${at + 1}` }));
  const commands = Map.groupBy(
    numbered.flatMap(({ suggestions, number }) => suggestions.map((command) => ({ command, number }))),
    ({ command }) => command,
  );
  const suggested = [...commands].map(
    ([command, users]) => `${command}  // ${users.map(({ number }) => number).join(', ')}`,
  );
  const notes = numbered.flatMap(({ number, note }) => (note === undefined ? [] : `${number}: ${note}`));
  const section = (heading: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [[heading, ...lines.map((line) => `  ${inLine(line)}`)].join('\n')];
  return [
    ...section(`Suggested indexes, to run in mongosh (${shell}):`, suggested),
    ...section('No suggestion:', notes),
  ].join('\n\n');
}

function unusedText({ output }: Context, { indexes, missing }: UnusedIndexReport): string {
  if (indexes.length === 0) return missing.length === 0 ? 'No unused indexes.' : '';
  const wide = output === 'wide';
  const rows = indexes.map(({ namespace, name, key, usage, since, hidden, command = '' }) => [
    namespace,
    name,
    `${usage}${hidden ? ', hidden' : ''}`,
    since,
    key,
    ...(wide ? [command] : []),
  ]);
  const headings = ['COLLECTION', 'INDEX', 'USAGE', 'COUNTED SINCE', 'KEY', ...(wide ? ['TO HIDE IT'] : [])];
  return `${missing.length === 0 ? 'Unused indexes' : 'Indexes unused on the members that answered'}:\n${table(headings, rows)}`;
}

export async function currentOps(context: Context, name: string, all: boolean): Promise<void> {
  const { client, terminal } = context;
  const report = await client.get<CurrentOpReport>(`${pathOf(context, name)}/current-ops`, {
    all: String(all),
  });
  warn(context, report.missing, 'operations');
  const format = structured(context);
  if (format !== null) return terminal.out(await asText(report, format));
  if (report.operations.length === 0)
    return terminal.err(
      `no operations of applications are running${report.missing.length > 0 ? ' on the members that answered' : ''}`,
    );
  const wide = context.output === 'wide';
  const rows = report.operations.map((op) =>
    [
      op.id,
      formatDuration(op.runningMillis),
      stateOf(op),
      op.user,
      op.appName,
      ...(wide ? [op.client, op.plan] : []),
      op.namespace,
      `${op.operation} ${shortened(op.shape, wide)}`,
    ].map((cell) => cell || '–'),
  );
  const headings = ['ID', 'TIME', 'STATE', 'USER', 'APP', ...(wide ? ['CLIENT', 'PLAN'] : [])];
  terminal.out(table([...headings, 'COLLECTION', 'SHAPE'], rows));
}

export async function killOp(context: Context, name: string, id: string): Promise<void> {
  const path = `${pathOf(context, name)}/current-ops/${encodeURIComponent(id)}/kill`;
  const op = await context.client.request<MemberOp>('POST', path);
  const format = structured(context);
  const text = `killing ${op.operation} on ${op.namespace} after ${formatDuration(op.runningMillis)}`;
  context.terminal.out(format === null ? inLine(text) : await asText(op, format));
}
