// @module-tag restore
/** A snapshot on S3 in other databases: a drill, its upgraded source, and a new installation. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { contents, insert, range, restore, timeBetweenMarks, untilRestore } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup, snapshotPolicy } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const AT_TIME = { 'shop.orders': range(100), 'shop.marks': [1] };
let s3: TestS3;
let stack: Stack;
let db: Database;
let backup: string;
let time: string;

async function install(): Promise<void> {
  stack = await Stack.start({ env: await pbmEnvironment() });
  await applyS3Storage(stack, s3, 's3', ENCRYPTION);
}

beforeAll(async () => {
  s3 = await startS3();
  await install();
  await applyPassword(stack);
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    additionalMongodConfig: { storage: { directoryPerDB: true } },
    ...snapshotPolicy('s3', true),
  });
  backup = await nextBackup(db);
  await insert(db, 'shop.orders', range(100));
  time = await timeBetweenMarks(db, backup);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test("a drill restores the snapshot and its oplog, and the next one skips the oplog's file", async () => {
  for (const files of ['reading all files', "without the oplog's file"]) {
    const output = await stack.run(
      'backup',
      'drill',
      'orders',
      '--collection',
      'shop.marks',
      '--min-count',
      '2',
    );
    expect(output).toContain(`Succeeded: restored ${backup}`);
    expect(output).toContain(files);
  }
});

test('after an upgrade and new passwords, it is restored in place with its own FCV', async () => {
  await db.change({ version: MONGODB_8 });
  await db.operate({ type: 'RotateUsers' });
  await restore(db, 'back', { backup, pointInTime: time });
  expect(await contents(db)).toEqual(AT_TIME);
  expect(await db.fcvs()).toEqual(['7.0']);
});

test('the oplog is saved on the new history, and does not extend the old one', async () => {
  const restoredAt = Date.parse((await untilRestore(stack, 'back')).finishedAt ?? '');
  const base = await nextBackup(db, restoredAt - 1000);
  await db.withClient((client) => client.db('shop').dropCollection('marks'));
  await insert(db, 'shop.later', [1]);
  const later = await timeBetweenMarks(db, base);
  const { restorableUntil = '' } = await new Backups(db).finished(backup);
  expect(Date.parse(restorableUntil)).toBeLessThanOrEqual(restoredAt);
  await stack.run('restore', 'create', 'orders', '--time', later, '--yes');
  expect(await contents(db)).toEqual({ ...AT_TIME, 'shop.later': [1] });
});

test('a new installation recovers it with only the bucket and the password', async () => {
  await stack.stop();
  await install();
  await stack.until(
    async () => (await stack.belay(['backup', 'import', 's3'])).code === 0,
    'the backups are imported',
  );
  const clone = ['restore', 'clone', 'orders', 'copy', '--members', '1', '--time', time];
  expect((await stack.belay(clone)).err).toContain('Secret default/snapshot-password');
  await applyPassword(stack);
  await stack.run(...clone);
  expect(await contents(new Database(stack, 'copy', {}))).toEqual(AT_TIME);
});
