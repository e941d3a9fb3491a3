/** Data that MongoDB accepts and PBM does not. */
import { BSON, type MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups } from '../../support/backups.ts';
import { BUSY_MEMBER, largest } from '../../support/comparison/busy.ts';
import { EQUAL, restoreAndCompare, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { ONE_MEMBER, range, startWithDisk, WITH_PITR } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, ...BUSY_MEMBER, version: MONGODB_7 };
let stack: Stack;
let client: MongoClient;
let backups: Backups;
let copy: Database;
let base: string;
let moment: Moment;

async function writeOversizedEntries(): Promise<void> {
  const shop = client.db('shop');
  const log = await shop.createCollection<{ _id: number }>('log', { capped: true, size: 20 * MIB, max: 3 });
  for (const _id of range(4)) await log.insertOne(_id === 2 ? largest({ _id }) : { _id });
  await shop.renameCollection('log', 'renamed');
  await shop.command({ collMod: 'renamed', validator: { never: true } });
  // Together, the writes of this transaction just fit in one entry.
  const bulk = await shop.createCollection<{ _id: number }>('bulk');
  const documents = range(200).map((_id) => ({ _id, text: 'x'.repeat(_id < 4 ? 4 * MIB - 2_000 : 0) }));
  await client.withSession((session) =>
    session.withTransaction(() => bulk.insertMany(documents, { session })),
  );
  const entry = await client.db('local').collection('oplog.rs').findOne({ 'o.partialTxn': true });
  expect(BSON.calculateObjectSize(entry ?? {})).toBeGreaterThan(16 * MIB);
  // The server adds the _id after it has checked the size, and PBM cannot load the result from a dump.
  await shop.command({ insert: 'beyond', documents: [largest({})] });
}

beforeAll(async () => {
  stack = await startWithDisk();
  let source: Database;
  [source, copy] = await Promise.all([
    Database.create(stack, 'source', { ...SPEC, backup: { ...WITH_PITR.backup, storage: 'disk' } }),
    Database.create(stack, 'copy', SPEC),
  ]);
  [backups, client] = [new Backups(source), await stack.connect('source', 'backup')];
  base = (await backups.untilSummary(({ restorable }) => restorable.length > 0)).lastSuccessful!.name;
  await writeOversizedEntries();
  await backups.take('bad');
  moment = await new Workload(client, 0).moment();
  for (const backup of [base, 'bad']) await untilSaved(source, backup, moment.time);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('a backup whose contents fail a restore is marked and not chosen again', async () => {
  expect(await restoreAndCompare(copy, { backup: 'bad', pointInTime: moment.time }, {})).toEqual({
    refusal: expect.stringContaining(`; restore from backup ${base} instead`),
    differences: [],
  });
  await backups.condition('LastBackupRestoreFailed');
  await backups.untilSummary(({ lastSuccessful }) => lastSuccessful?.name === base);
  expect(await stack.run('backup', 'list')).toMatch(/bad +source +RestoreFailed/);
  expect(await stack.run('restore', 'create', 'source', '--time', moment.time, '--plan')).toContain(base);
});

test('oplog entries over 16 MiB are replayed', async () => {
  await copy.ready();
  expect(await restoreAndCompare(copy, { backup: base, pointInTime: moment.time }, moment.state)).toEqual(
    EQUAL,
  );
});

test('a backup that fails on a long collection name gives the reason and a remedy', async () => {
  await client.db('shop').collection('n'.repeat(250)).insertOne({});
  await backups.request('long');
  expect((await backups.finished('long')).message).toMatch(/type: snapshot.*file name too long/);
});
