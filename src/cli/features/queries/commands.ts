/** `belay queries`, `belay current-ops` and `belay kill-op`. */
import { belay } from '../../../base/commandLine.ts';
import { formatCount, formatDuration, formatLimit, SECOND } from '../../../base/units.ts';
import type {
  MissingMember,
  SlowQuery,
  SlowQueryReport,
  UnusedIndexReport,
} from '../../../protocol/queries.ts';
import {
  estimateText,
  operationText,
  planHistory,
  planText,
  progressText,
  stateOf,
  suggestedChanges,
} from '../../../protocol/queryText.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, databaseName, printData, structured, warn } from '../../core/context.ts';
import { age, inLine, section, table } from '../../core/output.ts';

const SHORT_SHAPE = 100;
const BARS = '▁▂▃▄▅▆▇█';
const TREND_WIDTH = 9;

interface QueryOptions {
  /** In hours. */
  readonly since?: number;
  readonly limit?: number;
  readonly all?: boolean;
  readonly collection?: string;
  /** In seconds. */
  readonly unusedFor?: number;
}

const shortened = (shape: string, wide: boolean): string =>
  wide || shape.length <= SHORT_SHAPE ? shape : `${shape.slice(0, SHORT_SHAPE)}…`;

function warnOfMissing(context: Context, missing: readonly MissingMember[], what: string): void {
  for (const { member, reason } of missing)
    warn(context, `the ${what} of ${member} are missing or incomplete: ${reason}`);
}

export async function queries(context: Context, name: string, options: QueryOptions): Promise<void> {
  const { since: hours, limit, all = false, collection, unusedFor } = options;
  const { client, terminal } = context;
  const params = { ns: context.namespace, name: databaseName(name) };
  const [slow, unused] = await Promise.all([
    client.call('GET namespaces/{ns}/mongodb/{name}/slow-queries', {
      params,
      query: { collection, hours, limit, all },
    }),
    client.call('GET namespaces/{ns}/mongodb/{name}/unused-indexes', {
      params,
      query: { collection, periodSeconds: unusedFor },
    }),
  ]);
  warnOfMissing(context, slow.missing, 'slow queries');
  warnOfMissing(context, unused.missing, 'index statistics');
  if (structured(context)) return printData(context, { ...slow, unusedIndexes: unused });
  const shell = belay(context.namespace, 'connect', databaseName(name), '--user', 'databaseAdmin');
  const mayRehearse =
    slow.queries.some(({ indexes }) => indexes?.length) &&
    (await getObject(client, 'mongodb', context.namespace, databaseName(name))).spec.type !==
      'ShardedCluster';
  const verify = (query: SlowQuery): string | undefined =>
    mayRehearse ? verifyCommand(context.namespace, databaseName(name), query) : undefined;
  const sections = [slowText(context, slow), adviceText(slow, shell, verify), unusedText(context, unused)];
  // Names the filter, because a collection's name without its database would otherwise look like a clean result.
  if (collection !== undefined)
    terminal.out(inLine(`Only the ${collection.includes('.') ? 'collection' : 'database'} ${collection}:`));
  terminal.out(sections.filter((section) => section !== '').join('\n\n'));
}

/** Undefined without a suggestion. */
export function verifyCommand(namespace: string, database: string, query: SlowQuery): string | undefined {
  const changes = suggestedChanges(query);
  const options = changes.flatMap(({ key, options = '{}' }) => (key === undefined ? [] : options));
  const words = [
    ...changes.flatMap(({ key, name = '' }) =>
      key === undefined ? ['--unhide-index', name] : ['--create-index', key],
    ),
    ...(options.every((each) => each === '{}') ? [] : options.flatMap((each) => ['--index-options', each])),
  ];
  return changes.length === 0
    ? undefined
    : belay(namespace, 'rehearse', database, '--collection', query.namespace, ...words);
}

/** The total time, oldest first. Each bar has the same number of hours; a dot stands for no slow execution. */
function trendText({ trend = [] }: SlowQuery): string {
  const width = Math.ceil(trend.length / TREND_WIDTH);
  const bars = [...Map.groupBy(trend, (_, at) => Math.floor((trend.length - 1 - at) / width)).values()].map(
    (hours) => hours.reduce((sum, { count, totalMillis }) => sum + Math.max(count, totalMillis), 0),
  );
  const highest = Math.max(...bars);
  return bars.map((bar) => (bar === 0 ? '·' : BARS[Math.ceil((BARS.length * bar) / highest) - 1])).join('');
}

const appsText = ({ apps = [] }: SlowQuery, wide: boolean): string =>
  wide || apps.length <= 2 ? apps.join(',') : `${apps[0]},+${apps.length - 1}`;

function slowText(context: Context, report: SlowQueryReport): string {
  const { since, queries, shapes, otherShapes, dropped, missing } = report;
  const others =
    otherShapes > 0
      ? [`${formatCount(otherShapes, 'shape')} of other slow commands; add --all to see them.`]
      : [];
  if (queries.length === 0)
    return [
      `No slow queries since ${since}${missing.length > 0 ? ' on the members that answered' : ''}.`,
      ...others,
    ].join('\n');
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
    appsText(query, wide) || '–',
    trendText(query) || '–',
    `${query.operation} ${shortened(query.shape, wide)}`,
  ]);
  return [
    `Slow queries since ${since}:`,
    table([...headings, ...(wide ? ['MEMBERS'] : []), 'APP', 'TREND', 'SHAPE'], rows),
    ...(shapes > queries.length
      ? [`${formatCount(shapes - queries.length, 'more shape')}; raise --limit to see them.`]
      : []),
    ...others,
    ...(dropped > 0 ? [`Not counted: ${formatCount(dropped, 'execution')} of minor shapes.`] : []),
  ].join('\n');
}

/** Everything below the heading is valid in mongosh. */
function adviceText(
  { queries }: SlowQueryReport,
  shell: string,
  verify: (query: SlowQuery) => string | undefined,
): string {
  const numbered = queries.map((query, at) => ({ ...query, number: `#${at + 1}` }));
  const commands = Map.groupBy(
    numbered.flatMap(({ suggestions, number, estimate }) =>
      suggestions.map((command) => ({ command, number, estimate })),
    ),
    ({ command }) => command,
  );
  const numbers = (users: readonly { number: string }[]): string =>
    users.map(({ number }) => number).join(', ');
  const suggested = [...commands].map(([command, users]) => {
    const estimate = users.length === 1 && users[0]?.estimate;
    return `${command}  // ${numbers(users)}${estimate ? `: ${estimateText(estimate)}` : ''}`;
  });
  const notes = [...Map.groupBy(numbered, ({ note }) => note)].flatMap(([note, users]) =>
    note === undefined ? [] : `${numbers(users)}: ${note}`,
  );
  const rehearsals = [...Map.groupBy(numbered, verify)].flatMap(([command, users]) =>
    command === undefined ? [] : `${command}  ${numbers(users)}`,
  );
  const plans = numbered.flatMap((query) => planHistory(query).map((line) => `${query.number} ${line}`));
  return [
    ...section('Changed plans:', plans),
    ...section(`Suggested indexes, to run in mongosh (${shell}):`, suggested),
    ...section('To verify them on a copy first:', rehearsals),
    ...section('No suggestion:', notes),
  ].join('\n\n');
}

function unusedText({ output }: Context, { indexes, missing, periodSeconds }: UnusedIndexReport): string {
  if (indexes.length === 0) return missing.length === 0 ? 'No unused indexes.' : '';
  const wide = output === 'wide';
  const period = formatLimit(periodSeconds * SECOND);
  const rows = indexes.map(({ namespace, name, key, usage, since, hidden, command = '' }) => [
    namespace,
    name,
    `${usage}${hidden ? ', hidden' : ''}`,
    since,
    key,
    ...(wide ? [command] : []),
  ]);
  const headings = ['COLLECTION', 'INDEX', 'USAGE', 'COUNTED SINCE', 'KEY', ...(wide ? ['TO HIDE IT'] : [])];
  const unknown =
    missing.length > 0
      ? 'a member that did not answer may use it'
      : `not yet observed for ${period} without interruption`;
  return [
    `Indexes without a known use in the last ${period}:`,
    table(headings, rows),
    ...(indexes.some(({ usage }) => usage === 'unknown') ? [`unknown: ${unknown}.`] : []),
    ...indexes.flatMap(({ namespace, name, warning }) =>
      warning ? inLine(`Warning: ${namespace} ${name}: ${warning}.`) : [],
    ),
    ...(indexes.some(({ command }) => command)
      ? ['A query that names a hidden or dropped index in a hint fails.']
      : []),
  ].join('\n');
}

export async function currentOps(context: Context, name: string, all: boolean): Promise<void> {
  const { client, terminal } = context;
  const params = { ns: context.namespace, name: databaseName(name) };
  const report = await client.call('GET namespaces/{ns}/mongodb/{name}/current-ops', {
    params,
    query: { all },
  });
  warnOfMissing(context, report.missing, 'operations');
  if (structured(context)) return printData(context, report);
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
      `${op.operation} ${shortened(op.shape, wide)}`.trimEnd() + progressText(op),
    ].map((cell) => cell || '–'),
  );
  const headings = ['ID', 'TIME', 'STATE', 'USER', 'APP', ...(wide ? ['CLIENT', 'PLAN'] : [])];
  terminal.out(table([...headings, 'COLLECTION', 'SHAPE'], rows));
}

export async function killOp(context: Context, name: string, id: string): Promise<void> {
  const params = { ns: context.namespace, name: databaseName(name), id };
  const op = await context.client.call('POST namespaces/{ns}/mongodb/{name}/current-ops/{id}/kill', {
    params,
  });
  if (structured(context)) return printData(context, op);
  const check = belay(context.namespace, 'current-ops', databaseName(name));
  context.terminal.out(
    [
      inLine(`killing ${operationText(op)} after ${formatDuration(op.runningMillis)}`),
      op.ended ? 'it has ended' : `it ends at its next interruption point; check with: ${check}`,
    ].join('\n'),
  );
}
