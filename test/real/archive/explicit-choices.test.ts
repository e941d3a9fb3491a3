/** A script cannot lose a database's backups without saying so. The tests build on each other. */
import { globSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { decryptWithPassword, encryptWithPassword } from '../../../src/backup/archive/age.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { contents, insert, ONE_MEMBER, PITR_ON_DISK, startWithDisk } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import {
  applyPassword,
  ENCRYPTION,
  forcePassword,
  ownRestic,
  PASSWORD,
  SNAPSHOT,
} from '../../support/snapshots.ts';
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

test('a shorter window is refused until it is confirmed', async () => {
  await new Backups(db).untilArchived();
  const apply = (fields: object) =>
    stack.belay(['apply', '-f', '-'], JSON.stringify(db.document(policy(fields))));
  expect(await apply({ recoveryWindow: '3m' })).toMatchObject({
    code: 4,
    err: expect.stringMatching(/this loses .*--accept-loss/s),
  });
  expect(await stack.object('mongodb', 'shop')).toMatchObject({ spec: policy() });
  expect((await apply({ recoveryWindow: '7d', confirmRetention: '7d' })).code).toBe(0);

  const other = { type: 'Filesystem', path: `${stack.dir}/other`, ...ENCRYPTION };
  await stack.apply(documentOf('BackupStorage', 'other', other));
  for (const fields of [{ storage: 'other' }, { copies: [{ storage: 'other' }] }]) {
    const harmless = JSON.stringify(db.document(policy(fields)));
    expect((await stack.belay(['apply', '-f', '-', '--dry-run'], harmless)).err).not.toContain('loses');
  }
});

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

test("a deleted database's logical backups outlast another database with its name", async () => {
  const pbm = await startWithDisk();
  onTestFinished(() => pbm.stop());
  const orders = await Database.create(pbm, 'orders', { ...SPEC, ...PITR_ON_DISK });
  await insert(orders, 'shop.orders', [1]);
  const { destination } = await new Backups(orders).take('dump', { type: 'logical', expireAfter: '365d' });
  const { err } = await pbm.belay(['delete', 'mongodb', 'orders', '--yes']);
  await pbm.run(...(/to bring it back: belay (.*)/.exec(err)?.[1] ?? err).split(' '));
  expect(await contents(orders)).toEqual({ 'shop.orders': [1] });

  await pbm.run('delete', 'mongodb', 'orders', '--delete-backups', '--yes');
  expect(await pbm.run('backup', 'list')).toMatch(/^dump .*Succeeded/m);
  await pbm.run('backup', 'delete', '--of-deleted', 'orders', '--yes');
  expect(globSync(`${destination}/**/*.{json,s2}`)).toEqual([]);
});
