import { belay } from '../../base/commandLine.ts';
import { asBelayError, BelayError } from '../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { LogPage } from '../../channel/monitor.ts';
import { objectPath } from '../connection/client.ts';
import type { Context } from '../context.ts';
import { statusOf } from '../display/rows.ts';

const POLL: Millis = SECOND;
const REQUEST_TIMEOUT: Millis = 30 * SECOND;
/** Long enough for a host to reboot. */
const OUTAGE_LIMIT: Millis = 10 * MINUTE;

/** `belay logs NAME [MEMBER] [-f]`. */
export async function logs(
  context: Context,
  [name = '', named]: readonly string[],
  options: { readonly tail: number; readonly follow: boolean },
): Promise<void> {
  if (context.output !== 'table' && context.output !== 'json')
    throw new BelayError('Usage', `logs are JSON lines and cannot be shown with -o ${context.output}`, {
      retry: 'never',
    });
  const database = objectPath('mongodb', context.namespace, name.replace(/^mongodb\//, ''));
  const member = named ?? (await defaultMember(context, database));
  const path = `${database}/members/${encodeURIComponent(member)}/log`;
  const page = await context.client.get<LogPage>(path, { tail: String(options.tail) });
  print(context, page);
  if (options.follow) await follow(context, path, page.cursor);
}

async function defaultMember({ client, terminal, quiet }: Context, path: string): Promise<string> {
  const object = await client.get(path);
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

function print({ terminal }: Context, { lines, gap }: LogPage): void {
  if (gap) terminal.err('some lines were deleted before they could be read');
  for (const line of lines) terminal.out(line);
}

async function follow(context: Context, path: string, start: string): Promise<void> {
  const { client, io, terminal } = context;
  const interrupted = io.interrupted();
  let cursor = start;
  let failingSince: Millis | null = null;
  while (!interrupted.aborted) {
    const timeout = AbortSignal.timeout(REQUEST_TIMEOUT);
    try {
      const page: LogPage = await client.request('GET', path, {
        query: { cursor },
        signal: AbortSignal.any([interrupted, timeout]),
      });
      print(context, page);
      cursor = page.cursor;
      failingSince = null;
      if (page.more) continue;
    } catch (failure) {
      if (interrupted.aborted) return;
      const error = asBelayError(failure);
      if (error.retry === 'never' || io.now() - (failingSince ?? io.now()) > OUTAGE_LIMIT) throw error;
      if (failingSince === null && !context.quiet)
        terminal.err(`${timeout.aborted ? 'the request timed out' : error.message}; retrying`);
      failingSince ??= io.now();
    }
    await io.sleep(POLL, interrupted);
  }
}
