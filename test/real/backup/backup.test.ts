// @module-tag real-periods
// @module-tag core
/** Backups of a one-member replica set with real PBM, S3 over TLS and a filesystem. The tests build on each other. */
import { globSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { applyS3Storage, Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

let stack: Stack;
let s3: TestS3;
let database: Database;
let backups: Backups;

const remove = (plural: string, name: string, query = {}): Promise<unknown> =>
  stack.server.api.request('DELETE', objectPath(plural, 'default', name), { query });

beforeAll(async () => {
  s3 = await startS3();
  stack = await Stack.start({ env: await pbmEnvironment() });
  database = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    maintenance: { interruption: 'Allowed' },
  });
  backups = new Backups(database);
  await database.withClient((client) => client.db('live').collection('writes').insertOne({ n: 1 }));
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('A11.2 a storage is checked when it is applied, against its own CA', async () => {
  await applyS3Storage(stack, s3, 'main', { caBundle: undefined });
  const { status } = await stack.untilPhase('main', 'Failed', 'default', 'backupstorages');
  expect(status).toMatchObject({ message: expect.stringMatching(/certificate/) });
  await applyS3Storage(stack, s3, 'main', { prefix: 'team/' });
  await stack.untilPhase('main', 'Ready', 'default', 'backupstorages');
});

test('A11.1 A11.8 enabling backups restarts no mongod, and a backup records its source', async () => {
  const before = stack.mongods();
  await database.change({ backup: { storage: 'main', schedules: PBM_SCHEDULES } });
  const status = await backups.take('first', { compression: 'gzip' });
  expect(status).toMatchObject({
    phase: 'Ready',
    storage: 'main',
    replicaSets: ['orders'],
    source: { name: 'orders', type: 'ReplicaSet' },
  });
  expect(await s3.keys()).toContain(`team/${status.prefix}/${status.pbmName}/orders/live.writes.gz`);
  expect(await backups.condition('Configured')).toContain('first');
  expect(stack.mongods()).toEqual(before);
});

test('BKP-01 a restart waits for the running backup, and a queued backup for the restart', async () => {
  await backups.request('running');
  await backups.until('running', ({ state }) => state === 'Running');
  const restart = await stack.operate({ type: 'Restart' }, 'orders');
  await backups.request('queued', { expireAfter: '5s' });
  await database.untilOperation(restart, ({ message = '' }) =>
    message.includes('waiting for backup running'),
  );
  await backups.until('queued', ({ message }) => message === `waiting for operation ${restart}`);
  await database.succeeded(restart);
  expect((await backups.finished('running')).state).toBe('Succeeded');
  const queued = await backups.finished('queued');
  expect(queued).toMatchObject({ state: 'Succeeded' });
  await backups.gone('queued');
  expect((await s3.keys()).join()).not.toContain(queued.pbmName);
});

test("a backup waits while PBM has the member's state from its shutdown", async () => {
  const { modifiedCount } = await database.withClient(
    (client) =>
      client
        .db('admin')
        .collection('pbmAgents')
        .updateMany({}, { $set: { s: 6, str: 'UNKNOWN' } }),
    'backup',
  );
  expect(modifiedCount).toBe(1);
  expect(await backups.take('patient')).toMatchObject({ state: 'Succeeded' });
  await backups.delete('patient');
});

test('A11.2 point-in-time recovery takes its own base, which cannot be deleted, and shows its range', async () => {
  await database.change({
    backup: { storage: 'main', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
  });
  const { restorable, lastSuccessful } = await backups.untilSummary(
    (summary) => summary.pitr === 'Running' && summary.restorable.length > 0,
  );
  expect(lastSuccessful?.name).toMatch(/^orders-base-/);
  expect(restorable.at(-1)?.from).toBe(lastSuccessful?.restoreTo);
  await expect(remove('backups', lastSuccessful?.name ?? '')).rejects.toThrow(
    'base for point-in-time recovery',
  );
});

test('A11.4 BKP-20 a backup to a second storage leaves the oplog on the main one, and is deleted there', async () => {
  const folder = path.join(stack.dir, 'disk');
  const files = (): string => readdirSync(folder, { recursive: true }).join();
  mkdirSync(folder);
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: folder }));
  const { pbmName } = await backups.take('copy', { storage: 'disk' });
  expect(files()).toContain(`${pbmName}.pbm.json`);
  expect(files()).not.toContain('/pbmPitr/');
  await expect(remove('backupstorages', 'disk')).rejects.toThrow('used by Backup default/copy');
  await backups.delete('copy');
  expect(files()).not.toContain(pbmName);
});

test('A2.6 the storage keys are in no log, journal entry or status', async () => {
  const logs = globSync('**/*.log', { cwd: stack.dir }).filter((file) =>
    /(server-\d+|agent(-\d+)?)\.log$/.test(file),
  );
  const shown = [
    ...logs.map((file) => readFileSync(path.join(stack.dir, file), 'utf8')),
    JSON.stringify([await database.journal(), await database.status()]),
  ].join();
  expect(shown).toContain('pbmJob');
  expect(shown).not.toContain(s3.secretAccessKey);
});

test('DEL-09 A11.8 kept backups outlive the database, and the oplog goes with the last of them', async () => {
  const base = (await backups.untilSummary(() => true)).lastSuccessful?.name ?? '';
  await remove('mongodb', 'orders');
  await stack.untilGone('orders');
  expect(stack.pbmAgents()).toEqual([]);
  await backups.delete('first');
  await backups.delete('running');
  expect(await backups.finished(base)).toMatchObject({
    state: 'Succeeded',
    source: { name: 'orders' },
    restorableUntil: expect.any(String),
  });
  expect((await s3.keys()).join()).toContain('/pbmPitr/');
  await backups.delete(base);
  await expect.poll(() => s3.keys()).toEqual([]);
});
