/** Faults of the other members and of S3 during snapshots of a replica set. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import {
  addBlobs,
  applyPassword,
  checkRepository,
  ENCRYPTION,
  fillOplog,
  lockedMembers,
  SNAPSHOT,
  shrinkOplogs,
  suspendHold,
  suspendRestic,
} from '../../support/snapshots.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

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
  [s3, stack] = await Promise.all([startS3(), Stack.start({ env: await pbmEnvironment() })]);
  await applyPassword(stack);
  await applyS3Storage(stack, s3, 'main', ENCRYPTION);
  database = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    backup: { storage: 'main', schedules: PBM_SCHEDULES, snapshotMethod: 'Locked' },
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

test('when another member fails, the lock ends and writes continue; only a logical backup can be taken', async () => {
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
  await backups.take('logical');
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

test('the lock continues while the minimum retention keeps the oplog', async () => {
  await database.change({ additionalMongodConfig: { storage: { oplogMinRetentionHours: 1 } } });
  const pass = await lockFor('retained');
  // Belay ends a lock after two minutes without progress. No-op entries fill the oplog much faster than documents.
  const note = { appendOplogNote: 1, data: { text: 'x'.repeat(10 * MIB) }, writeConcern: { w: 1 } };
  await database.withClient(async (client) => {
    for (let count = 0; count < 110; count++) await client.db('admin').command(note);
  }, 'clusterAdmin');
  await database.command({ fsync: 1 });
  expect(await lockedMembers(database, { name: source })).toBe(1);
  kill(pass, 'SIGCONT');
  expect(await backups.finished('retained')).toMatchObject({ state: 'Succeeded' });
  await database.ready();
  expect((await database.journal()).map(({ step }) => step).join()).not.toMatch(/resync/i);
  await backups.delete('retained');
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

test("a snapshot shows the storage's error, and continues when the storage is back", async () => {
  await database.ready();
  await backups.request('cut', SNAPSHOT);
  const upload = await suspendRestic(stack, '--force');
  await s3.stop();
  kill(upload, 'SIGCONT');
  await backups.until('cut', ({ message = '' }) =>
    /retrying after a storage error: .*ECONNREFUSED/.test(message),
  );
  await backups.condition('StorageUnavailable');
  await s3.start();
  const { state, message } = await backups.finished('cut');
  expect(state, message).toBe('Succeeded');
  await backups.condition('Configured');
  await checkRepository(stack, s3.storage(prefix));
});
