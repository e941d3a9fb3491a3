// @module-tag real-periods
/** Three members keep uploading while listings hang, and archive their last writes when they stop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import type { StorageTarget } from '../../../src/protocol/storage.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import {
  archivedWrites,
  compareWithOplog,
  segmentsIn,
  startWithoutPbm,
  windowPolicy,
  writesLostToRestore,
} from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild, startHost } from '../../support/hosts.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { type CountingProxy, startCountingProxy } from '../../support/oldStorage.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3'];

let s3: TestS3;
let proxy: CountingProxy;
let stack: Stack;
let db: Database;
let backups: Backups;
let storage: StorageTarget;
let writer: MajorityWriter;

const listsAll = (line: string): boolean => /prefix=[^&]*oplog\/shop\/(&|$)/.test(line);
const listsHour = (line: string): boolean => /prefix=[^&]*oplog\/shop\/\d+/.test(line);

/** Waits until the bucket has a write that is acknowledged after this call. */
async function untilUploaded(): Promise<void> {
  await writer.proceeds();
  const id = writer.acknowledged.at(-1) ?? '';
  const uploaded = async (): Promise<boolean> => {
    await sleep(SECOND);
    // A segment may be merged while it is read.
    return (await archivedWrites(storage, 'shop').catch((): string[] => [])).includes(id);
  };
  await stack.until(uploaded, `the upload of ${id}`);
}

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm([])]);
  proxy = await startCountingProxy(s3);
  await Promise.all(HOSTS.map((host) => startHost(stack, host)));
  await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
  const policy = windowPolicy('s3', { archiveInterval: '2s' });
  db = await Database.create(stack, 'shop', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    ...policy,
  });
  backups = new Backups(db);
  storage = s3.storage((await backups.finished(await nextBackup(db))).prefix);
  writer = await MajorityWriter.start(await stack.connect('shop', 'shop-app'), 200);
});
afterAll(async () => {
  await writer?.close();
  await stack?.stop();
  proxy?.close();
  await s3?.close();
});

test('neither uploads nor standbys list the hours of the archive', async () => {
  const [first, before] = [proxy.requests.length, (await segmentsIn(storage, 'shop')).length];
  // Longer than a standby's patience.
  await stack.until(
    () => sleep(SECOND).then(async () => (await segmentsIn(storage, 'shop')).length > before + 10),
    'uploads',
  );
  expect(proxy.requests.slice(first).filter(({ line }) => listsHour(line))).toEqual([]);
});

test('while the listing of the archive hangs, uploads continue after every kind of interruption', async () => {
  const release = proxy.hold(listsAll);
  await db.operate({ type: 'Switchover', member: (await db.member({ state: 'SECONDARY' })).name });
  await untilUploaded();
  // A secondary takes over, and then the primary's new agent.
  const { hostName: host = '', name } = await db.member({ state: 'PRIMARY' });
  await killChild(stack.agents.get(host));
  await untilUploaded();
  await startHost(stack, host);
  await untilUploaded();
  await s3.stop();
  await backups.condition('ArchiveBehind');
  await s3.start();
  await untilUploaded();
  expect(proxy.requests.some(({ line }) => listsAll(line))).toBe(true);
  release();
  await backups.condition('Configured');
  const summary = await backups.untilSummary(({ archive }) => archive?.members.join() === name);
  expect(summary.restorable).toHaveLength(1);
  const compared = await db.withClient((client) => compareWithOplog(storage, 'shop', client), 'backup');
  expect(compared).toMatchObject({ chains: 1, differing: 0 });
});

test('a suspension under a writer archives every acknowledged write', async () => {
  await stack.run('suspend', 'shop');
  await writer.close();
  const archived = new Set(await archivedWrites(storage, 'shop'));
  expect(writer.acknowledged.slice(-50).filter((id) => !archived.has(id))).toEqual([]);
});

test('a restore under a writer archives every acknowledged write that it replaces', async () => {
  await stack.run('resume', 'shop');
  await writer.close();
  await backups.condition('Configured');
  expect(await writesLostToRestore(db, await nextBackup(db))).toEqual([]);
});
