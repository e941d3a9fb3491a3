/** Data that MongoDB accepts and PBM does not. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { changeManifest } from '../../../src/backup/pbm/manifest.ts';
import { verifyBackup } from '../../../src/backup/pbm/verify.ts';
import { directoryFiles } from '../../../src/backup/storage/files.ts';
import { MIB } from '../../../src/base/units.ts';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups } from '../../support/backups.ts';
import { BUSY_MEMBER, largest } from '../../support/comparison/busy.ts';
import { EQUAL, restoreAndCompare, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { ONE_MEMBER, PITR_ON_DISK, range, startWithDisk } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, ...BUSY_MEMBER, version: MONGODB_7 };
let stack: Stack;
let client: MongoClient;
let backups: Backups;
let copy: Database;
let base: string;
let moment: Moment;
let transactionBytes: number;

/** Fills an oplog entry, to which Belay adds over 100 bytes for each validator. Returns the entry's size. */
async function fullTransaction(): Promise<number> {
  const shop = client.db('shop');
  for (const n of range(10)) await shop.createCollection(`v${n}`, { validator: { absent: null } });
  const documents = range(200).map((n) => ({ text: 'x'.repeat(n < 4 ? 4 * MIB - 2_000 : 0) }));
  await client.withSession((session) =>
    session.withTransaction(async () => {
      for (const n of range(10)) await shop.collection(`v${n}`).insertOne({}, { session });
      await shop.collection('v0').insertMany(documents, { session });
    }),
  );
  const oplog = client.db('local').collection('oplog.rs');
  return (await oplog.findOne({ 'o.partialTxn': true }, { raw: true }))?.['length'];
}

async function writeOversizedEntries(): Promise<void> {
  const shop = client.db('shop');
  const log = await shop.createCollection<{ _id: number }>('log', { capped: true, size: 20 * MIB, max: 3 });
  for (const _id of range(4)) await log.insertOne(_id === 2 ? largest({ _id }) : { _id });
  await shop.renameCollection('log', 'renamed');
  await shop.command({ collMod: 'renamed', validator: { never: true } });
  transactionBytes = await fullTransaction();
}

beforeAll(async () => {
  stack = await startWithDisk();
  let source: Database;
  [source, copy] = await Promise.all([
    Database.create(stack, 'source', { ...SPEC, ...PITR_ON_DISK }),
    Database.create(stack, 'copy', SPEC),
  ]);
  [backups, client] = [new Backups(source), await stack.connect('source', 'backup')];
  base = (await backups.untilSummary(({ restorable }) => restorable.length > 0)).lastSuccessful!.name;
  await writeOversizedEntries();
  // The server adds the _id after it has checked the size.
  await client.db('shop').command({ insert: 'beyond', documents: [largest({})] });
  moment = await new Workload(client, 0).moment();
  await untilSaved(source, base, moment.time);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('oplog entries over 16 MiB are replayed', async () => {
  expect.soft(transactionBytes).toBeGreaterThan(16 * MIB - 1_000);
  expect(await restoreAndCompare(copy, { backup: base, pointInTime: moment.time }, moment.state)).toEqual(
    EQUAL,
  );
});

test('a dumped document over 16 MiB marks its backup, or else is named when a restore fails', async () => {
  const reason = expect.stringContaining('a document of shop.beyond exceeds 16 MiB');
  const { problem, destination, pbmName } = await backups.take('beyond');
  expect(problem).toEqual({ reason: 'Inconsistent', message: reason });
  const files = directoryFiles(String(destination), new AbortController().signal);
  const storage = { type: 'filesystem', path: String(destination) } as const;
  expect(await verifyBackup(files, { kind: 'verify', storage, backup: String(pbmName) })).toMatchObject({
    message: reason,
  });
  // As in a backup that was not read when it was taken.
  await changeManifest(files, String(pbmName), (manifest) => delete manifest.problem);
  expect(await restoreAndCompare(copy, { backup: 'beyond' }, {})).toEqual({
    refusal: expect.stringMatching(
      /shop.beyond exceeds 16 MiB.*PBM reported.*restore from backup \S+ instead/,
    ),
    differences: [],
  });
});

test('a backup that fails on a long collection name gives the reason and a remedy', async () => {
  await client.db('shop').collection('n'.repeat(250)).insertOne({});
  await backups.request('long');
  expect((await backups.finished('long')).message).toMatch(/type: snapshot.*file name too long/);
});
