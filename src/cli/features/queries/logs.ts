import { belay } from '../../../base/commandLine.ts';
import { asBelayError, BelayError, usage } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { readableEntry } from '../../../protocol/logEntry.ts';
import type { LogPage } from '../../../protocol/monitor.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, inform } from '../../core/context.ts';
import { statusOf } from '../../core/display/status.ts';
import { timeOf } from '../../core/time.ts';

const LOG = 'GET namespaces/{ns}/mongodb/{name}/members/{member}/log';
const POLL: Millis = SECOND;
const REQUEST_TIMEOUT: Millis = 30 * SECOND;
/** Long enough for a host to reboot. */
const OUTAGE_LIMIT: Millis = 10 * MINUTE;
const DEFAULT_TAIL = 100;

interface Options {
  readonly tail?: number;
  readonly since?: string;
  readonly until?: string;
  readonly follow?: boolean;
  readonly pretty?: boolean;
}

/** `belay logs NAME [MEMBER] [-f]`. */
export async function logs(
  context: Context,
  [name = '', named]: readonly string[],
  options: Options,
): Promise<void> {
  const { tail, since, until, pretty = false } = options;
  const isRange = since !== undefined || until !== undefined;
  if (isRange && tail !== undefined)
    throw usage('--tail cannot be combined with --since or --until', 'omit --tail');
  if (until !== undefined && options.follow)
    throw usage('--until cannot be combined with --follow', 'omit one of them');
  if (pretty && context.output === 'json')
    throw usage('--pretty cannot be combined with -o json', 'omit one of them');
  const start = since === undefined ? {} : { since: timeOf('since', since, context.now()) };
  const end = until === undefined ? {} : { until: timeOf('until', until, context.now()) };
  if (context.output !== 'table' && context.output !== 'json')
    throw usage(`logs are JSON lines and cannot be shown with -o ${context.output}`);
  const database = name.replace(/^mongodb\//, '');
  const member = named ?? (await defaultMember(context, database));
  const params = { ns: context.namespace, name: database, member };
  let page = await context.client.call(LOG, {
    params,
    query: isRange ? { ...start, ...end } : { tail: String(tail ?? DEFAULT_TAIL) },
  });
  print(context, page, pretty);
  while (page.more) {
    page = await context.client.call(LOG, { params, query: { ...start, ...end, cursor: page.cursor } });
    print(context, page, pretty);
  }
  if (options.follow) await follow(context, params, page.cursor, pretty);
}

async function defaultMember(
  { client, terminal, quiet, namespace }: Context,
  database: string,
): Promise<string> {
  const object = await getObject(client, 'mongodb', namespace, database);
  const { members = [] } = statusOf(object);
  const member =
    members.find(({ role }) => role === 'router') ??
    members.find(({ state }) => state === 'PRIMARY') ??
    members[0];
  if (member === undefined)
    throw new BelayError('NotReady', `database ${object.metadata.name} has no members yet`, {
      fix: `see ${belay(object.metadata.namespace, 'describe', 'mongodb', object.metadata.name)}`,
    });
  if (members.length > 1 && !quiet)
    terminal.err(`showing ${member.name}; members: ${members.map(({ name }) => name).join(', ')}`);
  return member.name;
}

function print({ terminal }: Context, { lines, gap }: LogPage, pretty: boolean): void {
  if (gap) terminal.err('some lines were deleted before they could be read');
  for (const line of lines) terminal.out(pretty ? readable(line) : line);
}

function readable(line: string): string {
  const entry = readableEntry(line);
  if (entry === null) return line;
  return `${entry.time}Z ${entry.severity} ${entry.component.padEnd(8)} ${entry.message} ${entry.details}`;
}

async function follow(
  context: Context,
  params: Record<'ns' | 'name' | 'member', string>,
  start: string,
  pretty: boolean,
): Promise<void> {
  const { client, io } = context;
  const interrupted = io.interrupted();
  let cursor = start;
  let failingSince: Millis | null = null;
  while (!interrupted.aborted) {
    const timeout = AbortSignal.timeout(REQUEST_TIMEOUT);
    try {
      const page: LogPage = await client.call(LOG, {
        params,
        query: { cursor },
        signal: AbortSignal.any([interrupted, timeout]),
      });
      print(context, page, pretty);
      cursor = page.cursor;
      failingSince = null;
      if (page.more) continue;
    } catch (failure) {
      if (interrupted.aborted) return;
      const error = asBelayError(failure);
      if (error.retry === 'never' || io.now() - (failingSince ?? io.now()) > OUTAGE_LIMIT) throw error;
      if (failingSince === null)
        inform(context, `${timeout.aborted ? 'the request timed out' : error.message}; retrying`);
      failingSince ??= io.now();
    }
    await io.sleep(POLL, interrupted);
  }
}
