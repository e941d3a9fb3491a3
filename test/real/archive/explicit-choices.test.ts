/** A script cannot lose a database's backups without saying so. The tests build on each other. */
import { globSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decryptWithPassword, encryptWithPassword } from '../../../src/backup/archive/age.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { contents, insert, ONE_MEMBER } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, forcePassword, ownRestic, PASSWORD, SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' } };
const policy = (fields = {}) => windowPolicy('disk', { proof: { enabled: false }, ...fields });

let stack: Stack;
let db: Database;
let first: string;
let directory: string;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', { ...SPEC, ...policy() });
  first = await nextBackup(db);
  directory = (await new Backups(db).finished(first)).destination ?? '';
  await insert(db, 'shop.orders', [1]);
});
afterAll(() => stack?.stop());

test('a wrong password is refused, also while the storage is gone, and the right one can be put back', async () => {
  await expect(applyPassword(stack, 'another')).rejects.toThrow(/does not open .*\/restic/);
  renameSync(`${stack.dir}/backups`, `${stack.dir}/unmounted`);
  await expect(applyPassword(stack, 'another')).rejects.toThrow('could not be tried');
  renameSync(`${stack.dir}/unmounted`, `${stack.dir}/backups`);
  await forcePassword(stack, 'another');
  await expect(applyPassword(stack, 'a third')).rejects.toThrow('does not open');
  await applyPassword(stack);
});

test('a new password is accepted once the repository and the archive have it', async () => {
  await db.change(policy({ enabled: false }));
  writeFileSync(`${stack.dir}/new-password`, 'new');
  const addKey = ['key', 'add', '--retry-lock', '1m', '--new-password-file', `${stack.dir}/new-password`];
  await ownRestic(stack, { type: 'filesystem', path: directory }, addKey);
  await expect(applyPassword(stack, 'new')).rejects.toThrow(/does not open .*key-\w+\.age/);
  for (const file of globSync(`${directory}/oplog/*/key-*.age`)) {
    const identity = await decryptWithPassword(PASSWORD, readFileSync(file));
    writeFileSync(file, await encryptWithPassword('new', identity ?? ''));
  }
  await applyPassword(stack, 'new');
  await db.change(policy());
  await new Backups(db).untilArchived();
  expect((await new Backups(db).finished(first)).rangeEndReason).toBeUndefined();
  await new Backups(db).take('kept', { ...SNAPSHOT, expireAfter: '365d' });
});

test('a deletion keeps the backups of a database that no longer has a backup section', async () => {
  await db.change({ backup: undefined });
  await stack.run('delete', 'mongodb', 'shop', '--yes');
  await stack.run('restore', 'clone', 'shop', 'shop', '--backup', 'kept');
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
  await stack.run('backup', 'delete', '--of-deleted', 'shop', '--yes');
  expect(globSync(`${directory}/**/*.{json,age}`)).toEqual([]);
});
