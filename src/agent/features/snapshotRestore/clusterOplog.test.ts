import { Long, Timestamp } from 'mongodb';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Scratch, scratch } from '../../../../test/support/agent/scratch.ts';
import {
  checkChunk,
  checkedClusterRanges,
  checkedRanges,
  splitRanges,
  UNCHECKED,
} from '../../../backup/pbm/breaks.ts';
import { oplogFiles } from '../../../backup/pbm/layout.ts';
import { rangesOf } from '../../../backup/pbm/metadata.ts';
import { directoryFiles, type StorageFiles } from '../../../backup/storage/files.ts';
import { SECOND } from '../../../base/units.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { withShardNames } from './clusterIdentity.ts';
import { clusterEntries } from './clusterOplog.ts';
import { savedEntries } from './savedOplog.ts';

let directory: Scratch;
let files: StorageFiles;

beforeEach(() => {
  directory = scratch();
  files = directoryFiles(directory.path, new AbortController().signal);
});
afterEach(() => directory.remove());

const at = (t: number): Timestamp => new Timestamp({ t, i: 1 });
const entry = (second: number, fields: object = { op: 'n' }): RawDocument =>
  RawDocument.from({ ...fields, ts: at(second), t: Long.ONE });
const command = (second: number, o: object, previous = 0): RawDocument =>
  entry(second, { op: 'c', ns: 'admin.$cmd', o, prevOpTime: { ts: at(previous) } });
const prepare = (second: number): RawDocument => command(second, { applyOps: [], prepare: true });
const commit = (second: number, prepared: number, decided: number): RawDocument =>
  command(second, { commitTransaction: 1, commitTimestamp: at(decided) }, prepared);
const secondOf = (each: RawDocument | undefined): number => Number((each?.uint64('ts') ?? 0n) >> 32n);

const save = (entries: readonly RawDocument[], rs = 's0'): Promise<void> =>
  files.write(
    `pbmPitr/${rs}/19700101/197001010000${secondOf(entries[0])}-1.197001010000${secondOf(entries.at(-1))}-1.oplog`,
    Buffer.concat(entries.map(({ bytes }) => bytes)),
  );

/** What is appended to files that end in second 10. */
async function read(
  target: number,
  own: readonly RawDocument[],
  increment?: number,
): Promise<readonly string[]> {
  const range = { replicaSet: 's0', time: target * SECOND, increment };
  const found: string[] = [];
  for await (const each of clusterEntries({
    ...range,
    last: { ts: at(10).toBigInt(), term: 1n },
    skipChecks: false,
    async *own(cursor) {
      yield* own;
      cursor.ts = own.at(-1)?.uint64('ts') ?? cursor.ts;
    },
    saved: (last, needsMore) =>
      savedEntries(
        files,
        { ...range, last, needsMore },
        { signal: new AbortController().signal, progress() {}, retrying() {} },
      ),
  }))
    found.push(`${secondOf(each)} ${each.document('o').names[0] ?? 'noop'}`);
  return found;
}

test('a transaction is committed exactly if its commit timestamp is before the target', async () => {
  const own = [
    prepare(11),
    prepare(12),
    prepare(15),
    commit(16, 11, 13),
    commit(17, 12, 14),
    commit(18, 15, 15),
  ];
  expect(await read(14, own)).toEqual([
    '11 applyOps',
    '12 applyOps',
    '16 commitTransaction',
    '17 abortTransaction',
  ]);
  expect(await read(14, own, 1)).toContain('17 abortTransaction');
  expect(await read(14, own, 2)).toContain('17 commitTransaction');
});

test("a transaction that is prepared in the files gets its outcome from the snapshot's own oplog", async () => {
  expect(await read(12, [entry(11), entry(12), commit(13, 9, 9), entry(14)])).toEqual([
    '11 noop',
    '13 commitTransaction',
  ]);
});

test('later chunks are read for an outcome, and a time without one is refused', async () => {
  await save([entry(10), entry(11), prepare(12), entry(14)]);
  await expect(read(13, [entry(11)])).rejects.toThrow('choose 1970-01-01T00:00:12Z or an earlier time');
  await save([entry(14), entry(15), commit(16, 12, 12), entry(17)]);
  expect(await read(13, [entry(11)])).toEqual(['11 noop', '12 applyOps', '16 commitTransaction']);
});

test('a new shard before the target is refused', async () => {
  const own = [entry(11, { op: 'i', ns: 'config.shards', o: { _id: 's2' } }), entry(13)];
  await expect(read(12, own)).rejects.toThrow('a shard was added');
  expect(await read(11, own)).toEqual([]);
});

test('so is a time at which MongoDB 8.3 had begun to add a shard, unlike one inside another DDL command', async () => {
  const begin = (second: number, operationType: string): RawDocument =>
    entry(second, { op: 'i', ns: 'config.system.sharding_ddl_coordinators', o: { _id: { operationType } } });
  const own = [begin(11, 'movePrimary'), begin(12, 'addShard'), entry(14)];
  expect(await read(12, own)).toHaveLength(1);
  await expect(read(13, own)).rejects.toThrow('a shard was being added');
});

test("an operation that only PBM cannot replay does not end a snapshot's range", async () => {
  await save([
    entry(10),
    entry(12, { op: 'c', ns: 'shop.$cmd', o: { createDatabaseMetadata: 'shop' } }),
    entry(14, { op: 'i', ns: 'config.collections', o: { _id: 'shop.visits', timeseriesFields: {} } }),
    entry(17, { op: 'c', ns: 'shop.$cmd', o: { unknown: 1 } }),
    entry(20),
  ]);
  const chunks = await oplogFiles(files, 'pbmPitr/');
  const found = checkedRanges(rangesOf(chunks, undefined), await checkChunk(files, UNCHECKED, chunks[0]!));
  const seconds = [found.ranges, found.snapshotRanges].map((list) =>
    list?.map(({ start, end }) => `${start / SECOND}-${end / SECOND}`),
  );
  expect(seconds).toEqual([
    ['10-12', '15-17', '18-20'],
    ['10-17', '18-20'],
  ]);
});

/** The first and last second of each restorable range. */
async function ranges(joined?: ReadonlyMap<string, number>): Promise<readonly unknown[]> {
  const chunks = await oplogFiles(files, 'pbmPitr/');
  let check = UNCHECKED;
  for (const chunk of chunks) check = await checkChunk(files, check, chunk);
  return splitRanges(rangesOf(chunks, undefined, joined), check).map(({ start, end }) => [
    start / SECOND,
    end / SECOND,
  ]);
}

test.each([
  ['grows when its outcome is saved', [entry(14), commit(15, 12, 12), entry(20)], [[10, 20]]],
  [
    'ends there if the outcome is in a gap',
    [entry(16), entry(20)],
    [
      [10, 12],
      [16, 20],
    ],
  ],
])('the range stops where a transaction was prepared, and %s', async (_, next, expected) => {
  await save([entry(10), entry(30)], 'cfg');
  await save([entry(10), prepare(12), entry(14)]);
  expect(await ranges()).toEqual([[10, 12]]);
  await save(next);
  expect(await ranges()).toEqual(expected);
});

test('an open transaction of a removed shard limits only its own range', async () => {
  await save([entry(10), prepare(12), entry(14)]);
  const chunks = await oplogFiles(files, 'pbmPitr/');
  const saved = { ranges: [{ start: 0, end: 40 * SECOND }], removedShards: { s0: rangesOf(chunks) } };
  expect(checkedClusterRanges(saved, await checkChunk(files, UNCHECKED, chunks[0]!))).toEqual({
    ranges: saved.ranges,
    removedShards: { s0: [{ start: 10 * SECOND, end: 12 * SECOND }] },
  });
});

test('a shard needs oplog from the time at which it was added', async () => {
  await save([entry(10), entry(19), entry(20, { op: 'i', ns: 'config.shards', o: {} }), entry(40)], 'cfg');
  const joined = new Map([['s0', 20 * SECOND]]);
  expect((await ranges(joined))[0]).toEqual([10, 20]);
  await save([entry(25), entry(35)]);
  expect((await ranges(joined)).at(-1)).toEqual([25, 35]);
});

test('shards are renamed in the fields that name them, and not in shard key values', () => {
  const chunk = (shard: string): unknown =>
    RawDocument.from({
      _id: 'old',
      shard,
      history: [{ shard }],
      shards: [shard],
      min: { shard: 'old' },
    }).fields();
  expect(withShardNames(chunk('old'), new Map([['old', 'new']]))).toEqual(chunk('new'));
});
