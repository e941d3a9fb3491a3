/** `belay state schedule`. */
import type { StateScheduleRequest } from '../../../api/state.ts';
import { permanent, usage } from '../../../base/error.ts';
import { formatBytes, formatCount, type Millis, SECOND } from '../../../base/units.ts';
import { type Context, printResult } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';

interface Options extends Pick<StateScheduleRequest, 'every' | 'keepDays'> {
  readonly copy?: string[] | false;
  readonly off?: boolean;
  readonly timeout?: Millis;
}

export async function schedule(
  context: Context,
  storage: string | undefined,
  { every, keepDays, copy, off, timeout = 0 }: Options,
): Promise<void> {
  const { client, namespace, io } = context;
  if (storage === undefined ? (every ?? keepDays ?? copy) !== undefined : off)
    throw usage('--every, --keep-days and --copy need a BackupStorage, and --off takes none');
  if (off) {
    await client.call('DELETE state-schedule');
    return printResult(context, {}, 'state backups are off; the stored ones are kept');
  }
  let current = await (storage === undefined
    ? client.call('GET state-schedule')
    : client.call('PUT state-schedule', {
        body: { namespace, storage, every, keepDays, copies: copy === false ? [] : copy },
      }));
  for (
    const deadline = io.now() + timeout;
    [current, ...(current.copies ?? [])].some(({ pending }) => pending);
  ) {
    if (io.now() >= deadline) {
      context.terminal.err('the state backup has not finished; see: belay state schedule');
      throw new Exit(EXIT.timedOut);
    }
    await io.sleep(SECOND / 4, new AbortController().signal);
    current = await client.call('GET state-schedule');
  }
  const { last, copies = [] } = current;
  const lines = [
    `state backups go to ${current.namespace}/${current.storage} every ${current.every}, and are kept for ${formatCount(current.keepDays, 'day')}`,
    ...(last ? [`last backup: ${last.name} (${formatBytes(last.sizeBytes)}, read back)`] : []),
    ...copies.map(
      ({ storage, last }) => `copy on ${storage}: ${last ? `${last.name} (read back)` : 'none yet'}`,
    ),
    'only the master key opens them; keep a copy of it in another place',
  ];
  await printResult(context, current, lines.join('\n'), last?.name ?? '');
  const failed = [current, ...copies].find(({ failure }) => failure);
  const place = copies.length > 0 ? ` to ${failed?.storage}` : '';
  if (failed)
    throw permanent('StorageUnavailable', `the last state backup${place} failed: ${failed.failure?.message}`);
}
