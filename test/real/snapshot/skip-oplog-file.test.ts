// @builds 7.0 8.0 8.3
/** Recovery without the oplog's file, on a snapshot whose checkpoint is held behind its last write, inside a prepared transaction. */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { Readable } from 'node:stream';
import { type Document, Long, MongoClient, UUID } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  compareSnapshot,
  readRecord,
  writeRecordFile,
} from '../../../src/agent/features/databaseSettings/record.ts';
import { withCopy } from '../../../src/agent/features/rehearsal/copy.ts';
import { adoptFiles, openWithNewOplog } from '../../../src/agent/features/seeding/seed.ts';
import { checkpointOf } from '../../../src/agent/features/snapshotRestore/checkpoint.ts';
import { prepareDirectory } from '../../../src/agent/features/snapshotRestore/dataDirectory.ts';
import { findHistory, historyEntries } from '../../../src/agent/features/snapshotRestore/oplogHistory.ts';
import { withRecoveredData, withRecoveredFiles } from '../../../src/agent/features/snapshotRestore/replay.ts';
import { skippingOplogFile } from '../../../src/agent/features/snapshotRestore/skipOplogFile.ts';
import { inspect, restoreFiles } from '../../../src/agent/features/snapshotRestore/snapshotFiles.ts';
import { OWN_ADDRESS } from '../../../src/agent/jobs/scratchConfig.ts';
import { dataPathOf } from '../../../src/agent/jobs/scratchMongod.ts';
import { GIB } from '../../../src/base/units.ts';
import { RawDocument } from '../../../src/collections/rawDocument.ts';
import { oplogEdge } from '../../../src/driver/oplog.ts';
import type { RecoverySource } from '../../../src/protocol/recovery.ts';
import type { ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB, MONGODB_7 } from '../../support/mongodb.ts';
import { expectSkipped } from '../../support/oplogFile.ts';
import { SnapshotSource } from '../../support/snapshotSource.ts';

const PATIENT = { timeout: 120_000, interval: 200 };

const hashes = async (client: MongoClient): Promise<Document> =>
  (await client.db('shop').command({ dbHash: 1 }))['collections'];

/** For behavior that does not depend on the build. */
const testOnce = test.runIf(MONGODB === MONGODB_7);

let origin: SnapshotSource;
let set: ExternalSet;
let client: MongoClient;
let source: RecoverySource;
let withAbsentCollection: RecoverySource;
let oplog: readonly RawDocument[];
let checkpoint: bigint;
let expected: Document;
/** The position after the last write that `expected` has. */
let target: { readonly time: number; readonly increment: number };

const indexOf = (ts: bigint): number => oplog.findIndex((entry) => entry.uint64('ts') === ts);

beforeAll(async () => {
  origin = await SnapshotSource.start(MONGODB);
  ({ set, client } = origin);
  const shop = client.db('shop');
  const [orders, audited] = [shop.collection('orders'), shop.collection('audited')];
  await shop.createCollection('audited', { changeStreamPreAndPostImages: { enabled: true } });
  await shop.createCollection('paid', { viewOn: 'orders', pipeline: [{ $match: { paid: true } }] });
  await Promise.all([orders.insertOne({ n: 0 }), audited.insertOne({ n: 0 })]);
  const record = await readRecord({
    replicaSets: [set.setName],
    withMember: (_, work) => work(client),
    systemUserPrefix: '',
  });
  await writeRecordFile(origin.dataPath, record);
  await shop.createCollection('afterRecord');

  const session = client.startSession();
  session.startTransaction();
  await orders.insertMany(
    [1, 2, 3, 4, 5].map((n) => ({ n, paid: true })),
    { session },
  );
  const prepare = { prepareTransaction: 1, writeConcern: { w: 'majority' } };
  const { prepareTimestamp } = await client.db('admin').command(prepare, { session });
  await orders.insertOne({ n: 6 }, { writeConcern: { w: 'majority' } });
  checkpoint = await origin.holdCheckpoint();
  await client.db('admin').command({ commitTransaction: 1, commitTimestamp: prepareTimestamp }, { session });
  await orders.findOneAndUpdate({ n: 0 }, { $set: { paid: true } });
  await audited.updateOne({}, { $inc: { n: 1 } });
  await shop.collection('late').insertOne({ id: new UUID() });
  source = await origin.takeSnapshot('snapshot-held');
  await origin.releaseCheckpoint();

  await audited.updateOne({}, { $inc: { n: 1 } });
  await orders.createIndex({ n: 1 });
  await orders.deleteOne({ n: 6 });
  expected = await hashes(client);
  target = await origin.position();
  await shop.createCollection('onAbsent', {
    viewOn: 'absent',
    pipeline: [],
    writeConcern: { w: 'majority' },
  });
  withAbsentCollection = await origin.takeSnapshot('snapshot-view');
  oplog = await origin.oplog();
});
afterAll(() => origin?.stop());

test('a restore skips the file, and a member becomes primary on the result', async () => {
  await origin.archive(oplog);
  const context = origin.context();
  expect(checkpointOf(await inspect(context, source)).timestamp).toBe(checkpoint);
  const config = { _id: 'rehearsal', version: 1, members: [{ _id: 0, host: OWN_ADDRESS }] };
  const job = {
    kind: 'directory',
    directory: 1,
    source,
    ...target,
    seed: { config, term: 9, at: 0 },
  } as const;
  const { oplogFile } = await prepareDirectory(context, job);
  expectSkipped(oplogFile);
  await withCopy(context, async (copy) => {
    await copy
      .db('other')
      .collection('later')
      .insertOne({}, { writeConcern: { w: 'majority' } });
    expect(await oplogEdge(copy, 'oldest')).toMatchObject({ t: 9 });
    // With the file of the replayed oplog, no snapshot of this member could skip its own.
    const oplogFiles = async (): Promise<unknown> => {
      await copy.db('admin').command({ fsync: 1, lock: true });
      const tables = readFileSync(`${dataPathOf(context)}/WiredTiger.backup`, 'utf8');
      await copy.db('admin').command({ fsyncUnlock: 1 });
      return tables.match(/^file:.*\n.*oplogKeyExtractionVersion/gm)?.length;
    };
    await expect.poll(oplogFiles, PATIENT).toBe(1);
    expect(await hashes(copy)).toEqual(expected);
    expect(await copy.db('shop').collection('paid').countDocuments()).toBe(6);
  });
});

testOnce('without the file, the data is still compared with the settings record', async () => {
  await origin.archive(oplog);
  const context = origin.context();
  await withRecoveredData(context, { source }, async (copy, { oplogFile }) => {
    expectSkipped(oplogFile);
    expect(await compareSnapshot(copy, dataPathOf(context))).toBeNull();
    await copy.db('shop').dropCollection('audited');
    expect(await compareSnapshot(copy, dataPathOf(context))).toBe('collection shop.audited is missing');
  });
});

testOnce('an archive that begins inside the open transaction leads to the file', async () => {
  const prepared = oplog.findIndex((entry) => entry.document('o').has('prepare'));
  await origin.archive(oplog.slice(prepared - 1));
  await withRecoveredData(origin.context(), { source, ...target }, async (copy, { oplogFile }) => {
    expect(oplogFile).toEqual({ skippedBytes: 0, reason: expect.stringContaining('the saved oplog') });
    expect(await hashes(copy)).toEqual(expected);
  });
});

testOnce('a view on an absent collection leads to all files, and is kept', async () => {
  await origin.archive(oplog);
  await withRecoveredData(origin.context(), { source: withAbsentCollection }, async (copy, { oplogFile }) => {
    expect(oplogFile.reason).toContain('shop.onAbsent');
    expect(await copy.db('shop').listCollections({ name: 'onAbsent' }).hasNext()).toBe(true);
  });
});

testOnce(
  'a gap, a missing entry at the checkpoint and another history are refused, although mongod would accept them',
  async () => {
    const context = origin.context();
    await origin.archive(oplog);
    const history = await findHistory(context, source, async () => checkpoint);
    const [first, last] = [indexOf(checkpoint), indexOf(history.lastWrite.ts)];
    const read = (): Promise<unknown[]> => Readable.from(historyEntries(context, source, history)).toArray();
    expect(await read()).toHaveLength(last - first + 1);
    const inLaterTerm = (entry: RawDocument): RawDocument =>
      RawDocument.from(new Map([...entry.fields(), ['t', Long.fromNumber(7)]]));
    for (const segments of [
      [oplog.slice(first)],
      [oplog.slice(0, first + 1), oplog.slice(first + 1)],
      [oplog.toSpliced(first, 1)],
      [oplog.slice(0, last)],
      [oplog.map((entry, index) => (index < last ? entry : inLaterTerm(entry)))],
    ]) {
      await origin.archive(...segments);
      await expect(read()).rejects.toMatchObject({ needs: 'oplogFile' });
    }
  },
);

testOnce('a file that restic does not find is reported', async () => {
  const context = origin.context();
  const contents = await inspect(context, source);
  const files = new Map([...contents.files, ['absent.wt', 4096]]);
  await expect(
    restoreFiles(context, source, { ...contents, files }, ['storage.bson', 'absent.wt']),
  ).rejects.toThrow('restic did not restore absent.wt');
});

test('writes with pre-images are replayed without the file of the pre-images', async () => {
  await origin.archive(oplog);
  const context = origin.context();
  const contents = await inspect(context, source);
  const { wiredTiger } = await client.db('config').command({ collStats: 'system.preimages' });
  const preImages = `${wiredTiger.uri.replace('statistics:table:', '')}.wt`;
  const { oplogFile } = checkpointOf(contents);
  const files = [...contents.files.keys()].filter((name) => name !== preImages && name !== oplogFile);
  expect(files).toHaveLength(contents.files.size - 2);
  const history = await findHistory(context, source, async () => checkpoint);
  const selection = { files, history, lacksCollections: true };
  expect(await withRecoveredFiles(context, { source, ...target }, contents, selection, hashes)).toEqual(
    expected,
  );
});

test('a member joins on the files, and keeps an acknowledged write through a crash', async () => {
  await origin.archive(oplog);
  const context = origin.context();
  const contents = await inspect(context, source);
  const member = await set.startSpare();
  await set.kill(member);
  await skippingOplogFile(context, source, contents, async (selection, { reason }) => {
    if (selection === null) throw new Error(reason);
    await restoreFiles(context, source, contents, selection.files);
    await openWithNewOplog(context, source, selection.history, GIB, (files) =>
      adoptFiles(files, client, member.host),
    );
  });
  const memberData = `${set.member(1).directory}/data`;
  rmSync(memberData, { recursive: true });
  cpSync(`${context.directory}/data`, memberData, { recursive: true });
  await set.startMember(member);
  const row = { _id: 1, host: member.host, votes: 0, priority: 0 };
  await set.reconfigure((config) => ({ ...config, members: [...config['members'], row] }));
  await client
    .db('shop')
    .collection('orders')
    .insertOne({ n: 7 }, { writeConcern: { w: 2, journal: true } });
  const { metrics } = await set.commandOn(member, { serverStatus: 1 });
  expect(metrics.repl.initialSync.completed).toBe(0);
  const written = await hashes(client);
  // Without a primary, closing it would wait for one.
  await client.close();
  await Promise.all(set.members.map((each) => set.kill(each)));
  await set.startMember(member);
  await expect.poll(() => set.commandOn(member, { hello: 1 }), PATIENT).toMatchObject({ secondary: true });
  const direct = await new MongoClient(`mongodb://${member.host}/?directConnection=true`).connect();
  expect(await hashes(direct).finally(() => direct.close())).toEqual(written);
});
