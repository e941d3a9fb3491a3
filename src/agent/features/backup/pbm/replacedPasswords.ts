/**
 * Keeps replaced passwords disabled during a logical restore. PBM loads the backup's users into `pbmRUsers` with the data,
 * copies them to `system.users` afterwards, and then replays their changes. It has no option to leave them out.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { disablePasswords } from '../../../core/database/disabledPasswords.ts';
import type { JobContext } from './context.ts';

const INTERVAL: Millis = 20;

export async function withPasswordsDisabled<T>(
  { access, collections, signal }: JobContext,
  users: readonly string[] | undefined,
  restore: () => Promise<T>,
): Promise<T> {
  if (users === undefined) return restore();
  let running = true;
  const sweep = async (client: MongoClient): Promise<void> => {
    for (let last = false; !last; await sleep(INTERVAL)) {
      last = !running;
      await disablePasswords(client, users, 'pbmRUsers');
      await disablePasswords(client, users);
    }
  };
  // An election must not end the watch, nor fail the restore.
  const persist = async (work: () => Promise<unknown>): Promise<void> => {
    while (running && !signal.aborted) await work().catch(() => sleep(SECOND));
  };
  const watching = persist(async () => {
    const sets = new Set((await collections.nodes()).map(({ replicaSet }) => replicaSet));
    await Promise.all([
      sleep(INTERVAL),
      ...[...sets].map((set) => persist(() => access.withPrimary(set, sweep))),
    ]);
  });
  try {
    return await restore();
  } finally {
    running = false;
    await watching;
  }
}
