/** Damaged backups, and a catalog that disagrees with the storage. */
import { once } from 'node:events';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Workload } from '../../../src/selftest/workload.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, stateOf, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { insert, ONE_MEMBER, range, WITH_PITR } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let file: string;
let intact: Buffer;

const refused = (text: string) => ({ refusal: expect.stringContaining(text), differences: [] });

beforeAll(async () => {
  stack = await Stack.start({ env: await pbmEnvironment() });
  await stack.apply(
    documentOf('BackupStorage', 'local', { type: 'Filesystem', path: join(stack.dir, 'backups') }),
  );
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    backup: { storage: 'local', schedules: PBM_SCHEDULES },
  });
  backups = new Backups(db);
  await insert(db, 'shop.orders', range(20_000));
});
afterAll(() => stack?.stop());

test('a database warns until it has a backup', async () => {
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('no usable backup');
  const { destination, pbmName } = await backups.take('first');
  await backups.untilDatabase(({ warnings }) => !warnings.join().includes('no usable backup'));
  file = `${destination}/${pbmName}/orders/shop.orders.s2`;
  intact = readFileSync(file);
});

test('a drill marks a backup with a flipped bit', async () => {
  writeFileSync(
    file,
    intact.map((byte, at) => (at === 1_000 ? byte ^ 1 : byte)),
  );
  expect(await stack.belay(['backup', 'drill', 'orders'])).toMatchObject({ code: 1 });
  expect(await backups.condition('LastBackupDrillFailed')).toContain('shop.orders.s2');
  expect(await stack.run('backup', 'list')).toMatch(/first +orders +DrillFailed/);
});

test('a truncated backup is refused before any data changes, and is shown as damaged', async () => {
  writeFileSync(file, intact.subarray(0, intact.length / 2));
  expect(await restoreAndCompare(db, { backup: 'first' }, {})).toEqual(
    refused('shop.orders.s2 is missing or damaged; no data was changed'),
  );
  await backups.condition('LastBackupDamaged');
});

test('a backup that is newer than the restored state returns to the catalog', async () => {
  const [copy, data, key] = ['state.db', 'server', 'master.key'].map((name) => join(stack.dir, name)) as [
    string,
    string,
    string,
  ];
  await stack.run('state', 'backup', copy, '--data', data);
  const { restoreTo } = await backups.take('second');
  stack.server.process.kill('SIGKILL');
  await once(stack.server.process, 'exit');
  renameSync(join(data, 'master.key'), key);
  rmSync(data, { recursive: true });
  await stack.run('state', 'restore', copy, '--data', data, '--master-key-file', key);
  stack.server = await stack.startServer('server', { args: ['--master-key-file', key] });
  await db.change({});
  const { lastSuccessful } = await backups.untilSummary((summary) => summary.lastSuccessful !== undefined);
  expect(lastSuccessful?.restoreTo).toBe(restoreTo);
});

test('PBM alone fails on an invalid document without showing it, and the corrected oplog restores it', async () => {
  await db.apply({ backup: { ...WITH_PITR.backup, storage: 'local' } });
  const backup = (await backups.untilSummary(({ pitr }) => pitr === 'Running')).lastSuccessful!.name;
  const { time, state } = await db.withClient(async (client) => {
    const cards = await client.db('shop').createCollection('cards', { validator: { n: 1 } });
    await cards.insertOne({ number: 'PRIVATE' }, { bypassDocumentValidation: true });
    return new Workload(client, 0).moment();
  }, 'backup');
  await untilSaved(db, backup, time);
  await insert(db, 'shop.cards2', [1]);
  expect(await restoreAndCompare(db, { backup, pointInTime: time, skipChecks: true }, {})).toEqual(
    refused('(document omitted) on shop.cards'),
  );
  expect(
    (await stack.run('get', 'mongodb,restores', '-o', 'json')) + (await stack.run('events')),
  ).not.toContain('PRIVATE');

  // The collection is newer than the backup.
  await db.withClient((client) => client.db('shop').dropCollection('cards'), 'backup');
  const spec = { backup, pointInTime: time, namespaces: ['shop.cards'], previousData: 'Discard' };
  expect(await restoreAndCompare(db, spec, { ...(await stateOf(db)), ...state })).toEqual(EQUAL);
});
