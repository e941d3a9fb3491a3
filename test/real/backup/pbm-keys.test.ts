// @module-tag security
/** PBM runs only for its own backups, and gets the keys of two S3 services without having them in the database. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { applyKeys, applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { collectionsWith, filesWith } from '../../support/exposedKeys.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { contents, insert, ONE_MEMBER, readAdmin, restore } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const POLICY = { storage: 'main', compression: 'none', schedules: [] };
const LOGICAL = { type: 'logical' };
/** PBM must not prefer the host's identity to a storage's keys. */
const HOST_KEYS = { AWS_ACCESS_KEY_ID: 'host', AWS_SECRET_ACCESS_KEY: 'wrong' };

let stack: Stack;
let main: TestS3;
let other: TestS3;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  [stack, main, other] = await Promise.all([
    Stack.start({ env: { ...(await pbmEnvironment()), ...HOST_KEYS } }),
    startS3(),
    startS3(),
  ]);
  await applyPassword(stack);
  await applyS3Storage(stack, main, 'main', ENCRYPTION);
  await applyS3Storage(stack, other, 'other');
  const maintenance = { interruption: 'Allowed' };
  db = await Database.create(stack, 'shop', { ...ONE_MEMBER, maintenance, backup: POLICY });
  backups = new Backups(db);
  await insert(db, 'shop.orders', [1]);
});
afterAll(() => Promise.all([stack?.stop(), main?.close(), other?.close()]));

const untilPbmStops = (): Promise<void> =>
  stack.until(
    async () => stack.pbmAgents().length === 0 && (await readAdmin(db, 'pbmConfig')).length === 0,
    'no pbm-agent, and no config',
  );

test('a snapshot without a recovery window needs no PBM', async () => {
  await backups.take('snapshot', SNAPSHOT);
  const names = await db.withClient(
    (client) => client.db('admin').listCollections({ name: /^pbm/ }).toArray(),
    'backup',
  );
  expect([names, stack.pbmAgents()]).toEqual([[], []]);
});

test('PBM runs for a logical backup, and the backup is deleted without it', async () => {
  const { pbmName = '' } = await backups.take('once', LOGICAL);
  await untilPbmStops();
  await backups.delete('once');
  expect([await filesWith(main, [pbmName]), stack.pbmAgents()]).toEqual([[], []]);
});

test('two storages with different keys get backups at once', async () => {
  await db.change({ backup: { ...POLICY, schedules: PBM_SCHEDULES } });
  await Promise.all([backups.take('there', { ...LOGICAL, storage: 'other' }), backups.take('here', LOGICAL)]);
  expect(await filesWith(other, ['"orders"'])).not.toEqual([]);
});

test('with new keys, PBM saves the oplog, and a backup of the other storage is restored', async () => {
  await applyKeys(stack, 'main', main.spareKeys.accessKeyId, main.spareKeys.secretAccessKey);
  await db.change({
    backup: { ...POLICY, schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
  });
  await backups.untilSummary(({ pitr, restorable }) => pitr === 'Running' && restorable.length > 0);
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'back', { backup: 'there', namespaces: ['shop.orders'] });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});

test('no key is in the database, its oplog or a bucket', async () => {
  const keys = [main, main.spareKeys, other].map(({ secretAccessKey }) => secretAccessKey);
  // PBM returns to the main storage only after the restore has succeeded.
  await stack.until(
    async () => (await collectionsWith(db, [main.endpointUrl])).includes('pbmConfig'),
    "the main storage in PBM's config",
  );
  expect(await collectionsWith(db, keys)).toEqual([]);
  expect([await filesWith(main, keys), await filesWith(other, keys)]).toEqual([[], []]);
  expect(JSON.stringify(await db.status())).not.toContain('StorageKeysExposed');
});
