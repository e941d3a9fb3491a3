/** A state backup of a database with a recovery window, from before its later snapshots. */
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';
import { restoreControlPlane, takeStateBackup } from '../../support/stateRestores.ts';

const SPEC = {
  ...ONE_MEMBER,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy(),
};

let stack: Stack;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', SPEC);
  backups = new Backups(db);
  await nextBackup(db);
  await insert(db, 'shop.marks', [1]);
});
afterAll(() => stack?.stop());

test("later snapshots become the database's own, and a snapshot that was waiting is not taken again", async () => {
  await db.apply({ paused: true });
  await db.blocked('Paused');
  await backups.request('waiting', { type: 'snapshot' });
  const state = await takeStateBackup(stack, 'before-snapshots');
  await db.change({ paused: false });
  const waiting = await backups.finished('waiting');
  const { pbmName, destination } = await backups.take('before-migration', {
    type: 'snapshot',
    expireAfter: '30d',
  });
  await insert(db, 'shop.marks', [2]);
  await restore(db, 'back', { backup: 'before-migration' });
  const base = await nextBackup(db, Date.now());
  await insert(db, 'shop.marks', [3]);
  const written = Date.now();
  await backups.until(base, ({ restorableUntil = '' }) => Date.parse(restorableUntil) > written);

  await restoreControlPlane(stack, state);
  await db.change({});
  await stack.until(async () => (await stack.object('backups', base)) !== null, 'the base is adopted');
  expect((await stack.object('backups', base))?.spec).toMatchObject({ schedule: '@base' });
  expect((await stack.object('backups', 'before-migration'))?.spec).toMatchObject({ expireAfter: '30d' });
  expect(await backups.finished('waiting')).toMatchObject({
    state: 'Succeeded',
    restoreTo: waiting.restoreTo,
  });
  await backups.untilSummary(({ restorable }) =>
    restorable.some(({ from, to }) => Date.parse(from) < written && written < Date.parse(to)),
  );
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 3] });
  const metadata = `${destination}/${pbmName}.snapshot.json`;
  expect(globSync(metadata)).toHaveLength(1);
  // The history after the restore continues from this snapshot's files.
  await backups.delete('before-migration', { acceptLoss: 'restorable-times' });
  expect(globSync(metadata)).toEqual([]);
});
