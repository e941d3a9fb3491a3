// @module-tag sharding
/** A restore of the latest data has the writes of a moment ago, although the next upload is ten minutes away. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { type CountingProxy, startCountingProxy } from '../../support/oldStorage.ts';
import { contents, insert, ONE_MEMBER } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const COMMON = {
  version: MONGODB,
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy('s3', { archiveInterval: '10m' }),
};

let s3: TestS3;
let proxy: CountingProxy;
let stack: Stack;
let shop: Database;

const run = (line: string): Promise<string> => stack.run(...line.split(' '));

async function create(name: string, shape: object): Promise<Database> {
  const db = await Database.create(stack, name, { ...shape, ...COMMON });
  await nextBackup(db);
  return db;
}

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  proxy = await startCountingProxy(s3);
  await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
  shop = await create('shop', ONE_MEMBER);
});
afterAll(async () => {
  await stack?.stop();
  proxy?.close();
  await s3?.close();
});

test('a clone from the command line', async () => {
  await insert(shop, 'shop.orders', [1]);
  await run('restore clone shop clone --members 1');
  expect(await contents(new Database(stack, 'clone', {}))).toEqual({ 'shop.orders': [1] });
  await run('delete mongodb clone --yes');
});

test('a Restore in a document', async () => {
  await insert(shop, 'shop.orders', [2]);
  const copy = { mongodbResourceRef: { name: 'shop' }, namespaces: ['shop.orders'], restoreAs: 'shop.copy' };
  await stack.apply(documentOf('Restore', 'copy', copy));
  await run('wait restore copy --for Succeeded --timeout 5m');
  expect(await contents(shop)).toMatchObject({ 'shop.copy': [1, 2] });
});

test('while uploads hang, the restore is refused, and the position in the refusal works', async () => {
  const release = proxy.hold((line) => /^PUT .*oplog\/shop\//.test(line));
  await insert(shop, 'shop.orders', [3]);
  const copy = 'restore create shop --collection shop.orders --as shop.earlier';
  const refusal = await run(copy).catch(String);
  expect(refusal).toContain('the latest writes to shop have not reached BackupStorage s3');
  release();
  await run(`${copy} --position ${/position (\d+:\d+)/.exec(refusal)?.[1]}`);
  expect(await contents(shop)).toMatchObject({ 'shop.earlier': [1, 2] });
});

test('a sharded cluster whose other replica set is idle', async () => {
  const shape = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  const db = await create('sharded', { type: 'ShardedCluster', ...shape });
  await insert(db, 'shop.orders', [1]);
  await run('restore clone sharded clone --members 1');
  expect(await contents(new Database(stack, 'clone', {}))).toEqual({ 'shop.orders': [1] });
});
