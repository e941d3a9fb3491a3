// @module-tag snapshot
// @module-tag restore
/** A member whose database and journal are links to another disk, with a snapshot of Belay 0.8.0 that has only the links. The tests run in order. */
import { lstatSync, readdirSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { problemsWith } from '../../support/integrity.ts';
import { linkOut, otherDisk, whileStopped } from '../../support/linkedData.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import {
  clone,
  contents,
  insert,
  ONE_MEMBER,
  range,
  restore,
  restoreDocument,
  untilRestore,
} from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const SPEC = {
  ...ONE_MEMBER,
  maintenance: { interruption: 'Allowed' },
  additionalMongodConfig: { storage: { directoryPerDB: true } },
};
const LINKED = ['journal', 'shop'];
const disk = otherDisk();
let stack: Stack;
let db: Database;
let backups: Backups;
let data: string;
let plain: string;

const linked = () => LINKED.filter((name) => lstatSync(`${data}/${name}`).isSymbolicLink());
const untilOutside = (count: number) =>
  stack.until(
    async () => problemsWith(await db.status(), 'DataOutsideVolume').length === count,
    `${count} warnings about linked data`,
  );

beforeAll(async () => {
  const [executable, env] = await Promise.all([installRelease('0.8.0'), resticEnvironment()]);
  stack = await Stack.start({ executable, env });
  await applyPassword(stack);
  const storage = { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION };
  await stack.apply(documentOf('BackupStorage', 'disk', storage));
  const policy = windowPolicy('disk', { snapshotMethod: 'Locked', proof: { enabled: false } });
  db = await Database.create(stack, 'shop', { ...SPEC, ...policy });
  backups = new Backups(db);
  await insert(db, 'shop.orders', range(50));
  plain = await nextBackup(db);
  data = await whileStopped(db, await db.member({}), (path) => {
    for (const name of LINKED) linkOut(`${path}/${name}`, disk);
    return path;
  });
  await db.commandOn(await db.member({}), { ping: 1 });
  await db.ready();
  await backups.take('links');
  await stack.upgrade();
  await db.change(windowPolicy());
});
afterAll(async () => {
  await stack?.stop();
  rmSync(disk, { recursive: true, force: true });
});

test('the snapshot with the links is reported as incomplete and is not restored, and the one before it stays usable', async () => {
  const { problem } = await backups.until('links', (status) => status.problem !== undefined);
  expect(problem?.message).toContain('incomplete: it has only a symbolic link in place of journal');
  expect((await backups.finished(plain)).problem).toBeUndefined();
  await stack.apply(restoreDocument(db, 'refused', { backup: 'links' })).then(
    async () => expect(await untilRestore(stack, 'refused')).toMatchObject({ state: 'Failed' }),
    (refusal) => expect(String(refusal)).toContain('incomplete'),
  );
  await untilOutside(1);
});

test('a new snapshot is online and proven, and a clone on the same host leaves its source able to survive a crash', async () => {
  expect(await backups.take('whole')).toMatchObject({ snapshot: { method: 'online' } });
  const { proof } = await backups.until('whole', (status) => status.proof !== undefined);
  expect(proof).toMatchObject({ state: 'Proven' });
  const copy = await clone(stack, 'copy', { ...SPEC, dataSource: { backup: 'whole' } });
  expect(await contents(copy)).toEqual({ 'shop.orders': range(50) });
  await insert(db, 'shop.orders', [50]);
  await db.crash(await db.member({}));
  expect(await contents(db)).toEqual({ 'shop.orders': range(51) });
});

test('a restore says that it puts the files on the volume, and its undo returns to the linked ones', async () => {
  const { out } = await stack.belay(['restore', 'create', 'shop', '--backup', 'whole', '--plan']);
  expect(out).toMatch(/journal is a link to .* all restored files go to its volume/);
  const before = readdirSync(`${data}/shop`);
  await restore(db, 'back', { backup: 'whole' });
  expect(JSON.stringify(await untilRestore(stack, 'back'))).toContain("files are on the member's volume");
  expect([linked(), await contents(db)]).toEqual([[], { 'shop.orders': range(50) }]);
  await untilOutside(0);
  await restore(db, 'forward', { undo: 'back' });
  expect([linked(), await contents(db)]).toEqual([LINKED, { 'shop.orders': range(51) }]);
  expect(readdirSync(`${data}/shop`)).toEqual(before);
});
