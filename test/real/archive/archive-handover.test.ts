/** Changes that would end the protection of a database with a recovery window wait until it has a successor. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let firstBase: string;
const times: string[] = [];

const pathOf = (storage: string): string => `${stack.dir}/${storage}`;
const unmount = (storage: string): void => renameSync(pathOf(storage), `${pathOf(storage)}.away`);

/** An upload that was under way may have created the directory again. A mount would hide it. */
function mount(storage: string): void {
  rmSync(pathOf(storage), { recursive: true, force: true });
  renameSync(`${pathOf(storage)}.away`, pathOf(storage));
}

async function mark(): Promise<void> {
  await insert(db, 'shop.marks', [times.length]);
  times.push(await nextSecond());
}

async function planOf(fields: Fields): Promise<string> {
  const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document(fields)));
  return (out + err).replace(/\s+/g, ' ');
}

/** The ranges, once the last one is open and reaches the present. */
async function currentRanges(): Promise<readonly { readonly endReason?: string | undefined }[]> {
  const now = await nextSecond();
  const { restorable } = await backups.untilArchived(
    ({ restorable }) => (restorable.at(-1)?.to ?? '') >= now,
  );
  return restorable;
}

async function untilMovedTo(storage: string): Promise<void> {
  await backups.untilSummary(({ archive }) => archive?.previousStorage !== undefined);
  const { lastSuccessful } = await backups.untilSummary(({ archive }) => !archive?.previousStorage);
  expect((await backups.finished(lastSuccessful?.name ?? '')).storage).toBe(storage);
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  for (const name of ['broken', 'second'])
    await stack.apply(
      documentOf('BackupStorage', name, { type: 'Filesystem', path: pathOf(name), ...ENCRYPTION }),
    );
  const spec = { ...ONE_MEMBER, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
  db = await Database.create(stack, 'shop', { ...spec, ...windowPolicy() });
  backups = new Backups(db);
  firstBase = await nextBackup(db);
});
afterAll(() => stack?.stop());

test('the old archive continues while the new storage has no snapshot', async () => {
  const directory = `${pathOf('broken')}/${(await backups.finished(firstBase)).prefix}`;
  mkdirSync(directory, { recursive: true });
  writeFileSync(`${directory}/restic`, 'a file in the place of the repository');
  expect(await planOf(windowPolicy('broken'))).toContain('the oplog is also archived to disk until');
  await db.apply(windowPolicy('broken'));
  await stack.until(async () => existsSync(`${directory}/oplog`), 'the archive on the new storage');
  await mark();
  expect(await currentRanges()).toEqual([{ from: expect.any(String), to: expect.any(String) }]);
});

test('after a second change, one range covers both storages', async () => {
  await db.apply(windowPolicy('second'));
  await mark();
  await untilMovedTo('second');
  await mark();
  expect(await currentRanges()).toEqual([{ from: expect.any(String), to: expect.any(String) }]);
  await backups.until(firstBase, ({ rangeEndReason = '' }) => rangeEndReason.includes('another storage'));
  for (const [i, time] of times.entries())
    await stack.run(
      'restore',
      'create',
      'shop',
      '--time',
      time,
      '--collection',
      'shop.marks',
      '--as',
      `shop.at${i}`,
      '--yes',
    );
  expect(await contents(db)).toMatchObject({ 'shop.at0': [0], 'shop.at1': [0, 1], 'shop.at2': [0, 1, 2] });
});

test('the only member is replaced after its oplog has been archived', async () => {
  unmount('second');
  await mark();
  const operation = await stack.operate({ type: 'Replace', member: 'shop-0' }, 'shop');
  await backups.untilDatabase(({ waits = [] }) => waits.some(({ reason }) => reason === 'WaitingForArchive'));
  mount('second');
  await db.succeeded(operation);
  expect(await currentRanges()).toEqual([{ from: expect.any(String), to: expect.any(String) }]);
});

test('a deletion whose last upload fails waits for the storage', async () => {
  // Only a last upload notices the outage.
  await db.change(windowPolicy('second', { archiveInterval: '10m' }));
  await backups.condition('Configured');
  const { lastSuccessful } = await backups.untilSummary(({ archive }) => !archive?.previousStorage);
  const oplog = `${(await backups.finished(lastSuccessful?.name ?? '')).destination}/oplog`;
  await stack.until(async () => {
    const { savedUntil = '' } = (await backups.untilSummary(() => true)).archive ?? {};
    return Date.now() - Date.parse(savedUntil) > 5000;
  }, 'the longer interval');
  await backups.untilArchived();
  await mark();
  renameSync(oplog, `${oplog}.away`);
  writeFileSync(oplog, 'a file in the place of the archive');
  await stack.run('delete', 'mongodb', 'shop', '--yes', '--no-wait');
  expect(await db.blocked('BackupCleanup')).toContain('the last writes are not archived');
  rmSync(oplog);
  renameSync(`${oplog}.away`, oplog);
  await stack.untilGone('shop');
  await stack.run('restore', 'clone', 'shop', 'shop', '--time', 'latest');
  expect((await contents(db))['shop.marks']).toEqual(range(times.length));
});
