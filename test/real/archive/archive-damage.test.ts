/** Damage to each kind of file of a recovery window, found by each kind of restore. The tests build on each other. */
import { globSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { timeOf } from '../../../src/collections/oplog/timestamp.ts';
import { RANGE_ENDS } from '../../../src/model/kinds/rangeEnd.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { segmentsIn, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { alter, archivedTime, segmentsWith, whileArchiverRests } from '../../support/archiveDamage.ts';
import { Backups } from '../../support/backups.ts';
import { Database, type Fields } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import { contents, insert, ONE_MEMBER, restoreDocument, untilRestore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let path: string;

beforeAll(async () => {
  stack = await startWithoutPbm();
  const spec = { ...ONE_MEMBER, maintenance: { interruption: 'Allowed' }, ...windowPolicy() };
  db = await Database.create(stack, 'shop', spec);
  backups = new Backups(db);
  path = (await backups.finished(await nextBackup(db))).destination ?? '';
  await insert(db, 'shop.orders', [1, 2]);
});
afterAll(() => stack?.stop());

async function copyOrders(name: string, spec: Fields): ReturnType<typeof untilRestore> {
  await stack.apply(
    restoreDocument(db, name, { namespaces: ['shop.orders'], restoreAs: `shop.${name}`, ...spec }),
  );
  return untilRestore(stack, name);
}

test('a collection restore finds an altered first segment, and the range returns with the file', async () => {
  const receiver = await addReceiver(stack);
  const backup = await nextBackup(db);
  const pointInTime = await archivedTime(db, backup);
  const later = await archivedTime(db, backup);
  await whileArchiverRests(db, async () => {
    const repairs = (await segmentsIn({ type: 'filesystem', path }, db.name))
      .filter(({ start }) => timeOf(start.ts) < Date.parse(pointInTime))
      .map(({ key }) => alter(`${path}/${key}`));
    expect(await copyOrders('altered', { backup, pointInTime })).toMatchObject({
      cause: { code: 'OplogDamaged' },
    });
    const { problem, restorableUntil } = await backups.until(
      backup,
      (s) => s.rangeEndReason === RANGE_ENDS.SegmentLost,
    );
    expect([problem, restorableUntil]).toEqual([undefined, undefined]);
    expect(globSync(`${path}/oplog/*/*/*.damaged-*`)).not.toEqual([]);
    await nextBackup(db, Date.parse(pointInTime));
    await stack.until(() => alertsOf(receiver, 'RestorableRangeEnded').length > 0, 'the alert');

    for (const repair of repairs) repair();
    const collection = ['--collection', 'shop.orders', '--as', 'shop.repaired'];
    const source = ['--backup', backup, '--time', later, '--skip-checks'];
    await stack.run('restore', 'create', 'shop', ...collection, ...source, '--yes');
    await backups.until(backup, ({ rangeEndReason }) => rangeEndReason === undefined);
  });
});

test('a restore that finds a segment missing ends the range, until the member has uploaded it again', async () => {
  const backup = await nextBackup(db);
  const pointInTime = await archivedTime(db, backup);
  await whileArchiverRests(db, async () => {
    for (const file of await segmentsWith(db, path, pointInTime)) rmSync(file);
    expect(await copyOrders('missing', { backup, pointInTime })).toMatchObject({
      cause: { code: 'OplogMissing' },
    });
    const { problem, restorableUntil = '' } = await backups.until(
      backup,
      (s) => s.rangeEndReason === RANGE_ENDS.SegmentLost,
    );
    expect([problem, restorableUntil < pointInTime]).toEqual([undefined, true]);
    await nextBackup(db, Date.parse(pointInTime));
  });
  await backups.until(backup, ({ rangeEndReason }) => rangeEndReason === undefined);
  expect(await copyOrders('refilled', { backup, pointInTime })).toMatchObject({ state: 'Succeeded' });
  expect(await contents(db)).toMatchObject({ 'shop.refilled': [1, 2] });
});

test('a restore names a missing key, and continues when it is back', async () => {
  const backup = await nextBackup(db);
  const pointInTime = await archivedTime(db, backup);
  const [key = ''] = globSync(`${path}/oplog/*/key-*`);
  const intact = readFileSync(key);
  await whileArchiverRests(db, async () => {
    // The reading that follows a proof would write the key back.
    await untilIdle(db);
    rmSync(key);
    const spec = { namespaces: ['shop.orders'], restoreAs: 'shop.keyless', backup, pointInTime };
    await stack.apply(restoreDocument(db, 'keyless', spec));
    await untilRestore(stack, 'keyless', ({ message = '' }) => message.includes(basename(key)));
    writeFileSync(key, intact);
    expect(await untilRestore(stack, 'keyless')).toMatchObject({ state: 'Succeeded' });
  });
});

test('an altered key is repaired', async () => {
  // The archiver has its copy of the key after an upload.
  await archivedTime(db, await nextBackup(db));
  const [key = ''] = globSync(`${path}/oplog/*/key-*`);
  const intact = readFileSync(key);
  alter(key, statSync(key).size - 20);
  await stack.until(() => readFileSync(key).equals(intact), 'the key');
});

test('a drill finds an altered pack, and a new snapshot that does not reuse it follows', async () => {
  const damaged = await nextBackup(db);
  for (const pack of globSync(`${path}/restic/data/*/*`)) alter(pack, 100);
  const since = Date.now();
  await stack.belay(['backup', 'drill', 'shop']);
  await backups.until(damaged, ({ problem }) => problem !== undefined);
  const { out, err } = await stack.belay(['restore', 'create', 'shop', '--backup', damaged, '--plan']);
  expect(out + err).toContain(`backup ${damaged} is marked`);
  const backup = await nextBackup(db, since);
  await backups.condition('Configured');
  expect(await copyOrders('renewed', { backup })).toMatchObject({ state: 'Succeeded' });
  expect(await contents(db)).toMatchObject({ 'shop.renewed': [1, 2] });
});

test('a replaced directory gets the key before a segment, and its first snapshot has a range', async () => {
  const lost = await nextBackup(db);
  const root = `${stack.dir}/backups`;
  const [marker = ''] = globSync(`${root}/.belay-storage-*`);
  renameSync(root, `${root}-away`);
  mkdirSync(root);
  await backups.condition('StorageNotMounted');
  // An upload that was running during the exchange has written its segment into the new directory.
  rmSync(path, { recursive: true, force: true });
  const since = Date.now();
  writeFileSync(marker, '');
  await stack.until(() => globSync(`${path}/oplog/*/*/*.age`).length > 0, 'a segment');
  expect(globSync(`${path}/oplog/*/key-*`)).toHaveLength(1);
  await backups.until(lost, ({ state }) => state === 'Missing');
  const backup = await nextBackup(db, since);
  await insert(db, 'shop.orders', [3]);
  await copyOrders('replaced', { backup, pointInTime: await archivedTime(db, backup) });
  expect(await contents(db)).toMatchObject({ 'shop.replaced': [1, 2, 3] });
});
