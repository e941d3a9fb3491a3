// @module-tag archive
/**
 * Upgrades an installation of Belay 0.6.0 with what that release added: records, proofs and copies. One of its copies is a
 * symbolic link to the main storage. The tests run in order.
 */
import { cpSync, globSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { decryptWithPassword } from '../../../src/backup/archive/age.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, insert, ONE_MEMBER } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION, PASSWORD } from '../../support/snapshots.ts';
import { Stack, terminate } from '../../support/stack.ts';

const OFFSITE = { storage: 'offsite' };
let stack: Stack;
let db: Database;
let backups: Backups;
let time: string;
let proven: readonly (string | undefined)[];
let pids: readonly number[];

const storageIn = (name: string) =>
  documentOf('BackupStorage', name, { type: 'Filesystem', path: `${stack.dir}/${name}`, ...ENCRYPTION });
const recordOn = async (name: string) =>
  String(
    await decryptWithPassword(
      PASSWORD,
      readFileSync(globSync(`${stack.dir}/${name}/*/*/database.json.age`)[0]!),
    ),
  );
const setCopies = (...copies: readonly object[]) => db.apply(windowPolicy('disk', { copies }));

/** Returns the proven snapshot of each destination, once all of them can restore the present. */
async function untilProtected(count: number) {
  const now = await nextSecond();
  const { destinations = [] } = await backups.untilSummary(
    ({ destinations }) =>
      destinations?.length === count &&
      destinations.every(
        ({ proof, restorable }) =>
          proof?.state === 'Proven' && restorable.some(({ to }) => Date.parse(to) >= Date.parse(now)),
      ),
  );
  return destinations.map(({ proof }) => proof?.backup);
}

const untilRefused = (name: string) =>
  backups.untilDatabase(({ problems = [] }) =>
    problems.some(
      ({ code, subject, message }) =>
        code === 'StorageCheckFailed' &&
        subject === name &&
        message.includes('same place as BackupStorage disk'),
    ),
  );

beforeAll(async () => {
  stack = await Stack.start({ executable: await installRelease('0.6.0'), env: await resticEnvironment() });
  await applyPassword(stack);
  mkdirSync(`${stack.dir}/disk`);
  for (const name of ['link', 'new-link']) symlinkSync('disk', `${stack.dir}/${name}`);
  for (const name of ['disk', 'offsite', 'link', 'new-link']) await stack.apply(storageIn(name));
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy('disk', { copies: [OFFSITE] }),
  });
  backups = new Backups(db);
  await stack.apply(
    documentOf('MongoDBUser', 'borrower', {
      mongodbResourceRef: { name: 'shop' },
      username: 'borrower',
      db: 'admin',
      passwordSecretKeyRef: { name: 'snapshot-password' },
      roles: [{ name: 'read', db: 'shop' }],
    }),
  );
  await untilProtected(2);
  await insert(db, 'shop.orders', [1]);
  time = await nextSecond();
  await insert(db, 'shop.orders', [2]);
  await setCopies(OFFSITE, { storage: 'link' });
  proven = await untilProtected(3);
  await stack.until(
    async () => globSync(`${stack.dir}/offsite/*/*/database.json.age`).length > 0,
    'the record',
  );
  pids = stack.mongods();
  await terminate(stack.server.process);
  cpSync(`${stack.dir}/offsite`, `${stack.dir}/released`, {
    recursive: true,
    filter: (file) => !file.endsWith('.tmp'),
  });
  await stack.upgrade();
});
afterAll(() => stack?.stop());

test("the records lose the storage's password and keep the rest, and an admin reviews the storages", async () => {
  expect(await recordOn('released')).toContain(PASSWORD);
  await stack.until(async () => !(await recordOn('offsite')).includes(PASSWORD), 'the new record');
  expect(Object.keys(JSON.parse(await recordOn('offsite')).secrets)).toHaveLength(1);
  await backups.untilProblem('StorageNotReviewed');
  for (const name of ['disk', 'offsite', 'link']) await stack.run('backup', 'approve', name);
  await backups.untilDatabase(
    ({ problems = [] }) => !problems.some(({ code }) => code === 'StorageNotReviewed'),
  );
});

test('the link is refused, and nothing is deleted through it', async () => {
  await setCopies(OFFSITE, { storage: 'link', recoveryWindow: '10s' });
  await untilRefused('link');
  expect(await backups.finished(proven[2]!)).toMatchObject({ state: 'Succeeded' });
});

test('a new link gets no backup', async () => {
  await setCopies(OFFSITE, { storage: 'new-link', recoveryWindow: '10s' });
  await untilRefused('new-link');
  expect(await stack.run('backup', 'list')).not.toContain('new-link');
});

test('without the links, both storages keep their proofs, and no member restarts', async () => {
  await setCopies(OFFSITE);
  await backups.delete(proven[2]!);
  expect(await untilProtected(2)).toEqual(proven.slice(0, 2));
  await backups.condition('Configured');
  expect(stack.mongods()).toEqual(pids);
});

test('the main storage restores a time from before the link', async () => {
  await stack.run('restore', 'create', 'shop', '--time', time, '--storage', 'disk', '--yes');
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});

test('a new installation recovers the database and its user from the copy that 0.6.0 wrote', async () => {
  const fresh = await startWithoutPbm();
  onTestFinished(() => fresh.stop());
  await fresh.apply(storageIn('released'));
  await fresh.run('restore', 'recover', 'shop', '--storage', 'released', '--trial');
  const orders = await new Database(fresh, 'shop', {}).withClient((client) =>
    client.db('shop').collection('orders').distinct('_id'),
  );
  expect(orders).toEqual([1, 2]);
});
