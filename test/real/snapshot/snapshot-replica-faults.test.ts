/** Faults of the other members and of S3 during snapshots of a replica set. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import {
  addBlobs,
  checkRepository,
  ENCRYPTION,
  fillOplog,
  lockedMembers,
  SNAPSHOT,
  shrinkOplogs,
  suspendHold,
  suspendRestic,
} from '../../support/snapshots.ts';
import { kill, LONG, type Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

let stack: Stack;
let s3: TestS3;
let database: Database;
let backups: Backups;
let source: string;
let prefix: string;

async function lockFor(name: string): Promise<number> {
  await database.ready();
  await backups.request(name, SNAPSHOT);
  return suspendHold(stack);
}

const otherSecondary = async (): Promise<Awaited<ReturnType<Database['member']>>> =>
  (await database.members({ state: 'SECONDARY' })).find(({ name }) => name !== source) ??
  expect.unreachable();

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  await applyS3Storage(stack, s3, 'main', ENCRYPTION);
  database = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    backup: { storage: 'main', schedules: [], snapshotMethod: 'Locked' },
  });
  backups = new Backups(database);
  await addBlobs(database, 10);
  const good = await backups.take('good', SNAPSHOT);
  [source, prefix] = [good.snapshot?.member ?? '', good.prefix ?? ''];
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('a secondary that replicates from the locked member is pointed at the primary', async () => {
  const [follower, locked] = [await otherSecondary(), await database.member({ name: source })];
  const address = `${locked.host}:${locked.port}`;
  const pass = await lockFor('chained');
  await database.commandOn(follower, { replSetSyncFrom: address });
  await database.underWrites((writer) => writer.proceeds());
  kill(pass, 'SIGCONT');
  expect(await backups.finished('chained')).toMatchObject({ state: 'Succeeded' });
});

test('when another member fails, the lock ends and writes continue; a snapshot waits for the member', async () => {
  const other = database.pidOf(await otherSecondary()) ?? expect.unreachable();
  await database.underWrites(async (writer) => {
    await lockFor('needed');
    kill(other, 'SIGSTOP');
    expect((await backups.finished('needed')).message).toContain('majority writes need the member');
    await writer.proceeds();
  });
  await backups.request('waiting', SNAPSHOT);
  await backups.until('waiting', ({ message = '' }) =>
    message.includes(`writes would stall without ${source}`),
  );
  kill(other);
  expect(await backups.finished('waiting')).toMatchObject({ state: 'Succeeded' });
});

test('the lock ends before the member can fall off the oplog', async () => {
  await shrinkOplogs(database);
  await lockFor('behind');
  await fillOplog(database, async () => (await lockedMembers(database, { name: source })) === 0);
  expect((await backups.finished('behind')).message).toContain('half an oplog behind');
  await database.ready();
  expect((await database.journal()).map(({ step }) => step).join()).not.toMatch(/resync/i);
});

test('when the storage dies during a prune or under the lock, nothing is lost', async () => {
  await stack.server.api.request('DELETE', objectPath('backups', 'default', 'chained'));
  const pruning = await suspendRestic(stack, 'prune');
  await s3.stop();
  kill(pruning, 'SIGCONT');
  await s3.start();
  await backups.gone('chained');
  const pass = await lockFor('stalled');
  await s3.stop();
  kill(pass, 'SIGCONT');
  await backups.until('stalled', ({ message = '' }) =>
    /uploading the (copy|spool).*storage error/.test(message),
  );
  expect(await lockedMembers(database)).toBe(0);
  await s3.start();
  expect(await backups.finished('stalled')).toMatchObject({ state: 'Succeeded' });
  await backups.delete('stalled');
  await backups.take('last', SNAPSHOT);
  expect(await s3.keys(`${prefix}/restic/snapshots/`)).toHaveLength(3);
  await checkRepository(stack, s3.storage(prefix));
});
