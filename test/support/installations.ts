/** Control planes that share nothing but a bucket with snapshots. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import type { Backup } from '../../src/model/index.ts';
import { applyS3Storage, Backups } from './backups.ts';
import type { Database } from './database.ts';
import { pbmEnvironment } from './pbm.ts';
import type { TestS3 } from './s3.ts';
import { applyPassword, ENCRYPTION } from './snapshots.ts';
import { commandOf, PATIENCE, Stack } from './stack.ts';

/** The BackupStorage is named `s3`. */
export async function install(s3: TestS3): Promise<Stack> {
  const stack = await Stack.start({ env: await pbmEnvironment() });
  stack.patience *= 2;
  try {
    await applyS3Storage(stack, s3, 's3', ENCRYPTION);
    await applyPassword(stack);
  } catch (error) {
    await stack.stop();
    throw error;
  }
  return stack;
}

/**
 * Ends the database and its control plane, and runs `work` on a new one that has imported the backup. Returns the command
 * lines of the processes that connected meanwhile to the addresses of the database's members.
 */
export async function fromBucketAlone(
  s3: TestS3,
  db: Database,
  backup: string,
  work: (stack: Stack, imported: string) => Promise<void>,
): Promise<readonly string[]> {
  const members = await db.members();
  const { pbmName } = await new Backups(db).finished(backup);
  await db.stack.stop();
  const callers: string[] = [];
  const listeners = members.map(() =>
    createServer((socket) => {
      const sockets = execFileSync('ss', ['-tnpH', `sport = :${socket.remotePort ?? 0}`], {
        encoding: 'utf8',
      });
      callers.push(commandOf(Number(/pid=(\d+)/.exec(sockets)?.[1])).join(' '));
      socket.destroy();
    }),
  );
  let stack: Stack | undefined;
  try {
    // A killed process keeps its port for a moment.
    for (const [i, listener] of listeners.entries())
      for (const end = Date.now() + PATIENCE; !listener.listening && Date.now() < end;)
        await once(listener.listen(members[i]?.port, '127.0.0.1'), 'listening').catch(() => sleep(250));
    // These show that the listeners have the addresses that the snapshot names.
    for (const { host, port } of members) await once(connect(Number(port), host).resume(), 'close');
    const fresh = await install(s3);
    stack = fresh;
    await fresh.until(
      async () => (await fresh.belay(['backup', 'import', 's3'])).code === 0,
      'the backups are imported',
    );
    const { items } = await fresh.server.api.get<{ items: Backup[] }>(objectPath('backups', 'default'));
    await work(fresh, items.find(({ status }) => status?.pbmName === pbmName)?.metadata.name ?? '');
    return [...new Set(callers.slice(members.length))];
  } finally {
    for (const listener of listeners) listener.close();
    await stack?.stop();
  }
}
