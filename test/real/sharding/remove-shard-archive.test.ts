// @module-tag archive
/** The removal of a shard from a cluster with a recovery window, while the storage is down. */
import { renameSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { bankSpec, nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'bank', {
    ...bankSpec(1),
    version: MONGODB,
    maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' },
    ...windowPolicy('disk', { archiveInterval: '8s' }),
  });
  backups = new Backups(db);
  await db.withClient(async (client) => {
    for (const name of ['one', 'two'])
      await client.db('admin').command({ enableSharding: name, primaryShard: 'bank-s1' });
  }, 'clusterAdmin');
  await insert(db, 'two.marks', [0]);
  base = await nextBackup(db);
  await backups.condition('Configured');
});
afterAll(() => stack?.stop());

test('the removal waits for the storage, and the range ends at the removal', async () => {
  const storage = `${stack.dir}/backups`;
  renameSync(storage, `${storage}.away`);
  await insert(db, 'one.marks', [1]);
  await backups.untilProblem('ArchiveUploadFailing');
  await db.apply({ shardCount: 1 });
  await backups.untilDatabase(({ waits = [] }) => waits.some(({ reason }) => reason === 'WaitingForArchive'));
  expect((await db.members()).map(({ name }) => name)).toContain('bank-s1-0');
  await insert(db, 'one.marks', [2]);
  await nextSecond();
  // An upload that was under way may have created the directory again. A mount would hide it.
  rmSync(storage, { recursive: true, force: true });
  renameSync(`${storage}.away`, storage);
  await db.ready();

  const removal = await db.withClient(
    (client) => client.db('config').collection('changelog').findOne({ what: 'removeShard' }),
    'clusterAdmin',
  );
  const removedAt = Number(removal?.['time']);
  const { restorableUntil = '', rangeEndReason } = await backups.finished(base);
  expect(rangeEndReason).toBe('a shard was added or removed');
  // MongoDB logs the removal just after the entry that ends the range, and a range ends at a whole second.
  expect(removedAt - Date.parse(restorableUntil)).toBeLessThan(3000);

  await nextBackup(db, removedAt);
  await backups.untilArchived(({ restorable }) => restorable.length === 2);
  await stack.run('restore', 'clone', 'bank', 'copy', '--time', restorableUntil, '--no-wait');
  const copy = new Database(stack, 'copy', {});
  await copy.ready();
  expect(await contents(copy)).toEqual({ 'one.marks': [1, 2], 'two.marks': [0] });
});
