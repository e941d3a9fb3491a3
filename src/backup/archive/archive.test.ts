import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { BSON, type Document, Long, Timestamp } from 'mongodb';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { secret } from '../../base/secret.ts';
import { DAY, MIB, SECOND } from '../../base/units.ts';
import { RANGE_ENDS } from '../../model/kinds/rangeEnd.ts';
import { pruneOplog, savedFiles } from '../methods.ts';
import { listFiles, type StorageFiles } from '../storage/files.ts';
import { archiveRanges, gapsOf, rangesUntilFork, segmentsAfter } from './chains.ts';
import { SegmentDraft, segmentEntries } from './frames.ts';
import { ArchiveKeys } from './keys.ts';
import { allSegmentsAmong, type Segment, segmentsAmong } from './layout.ts';
import { MERGE_PERIOD, Merger, mergeGroups } from './merge.ts';
import { ArchiveWriter } from './writer.ts';

const stored = new Map<string, Buffer>();
/** The storage fails after this many changes. */
let changesLeft: number;

function change(): void {
  if (changesLeft-- <= 0) throw new Error('interrupted');
}

const files: StorageFiles = {
  async *list(directory) {
    for (const [key, data] of [...stored])
      if (key.startsWith(directory))
        yield { key, size: data.length, version: data.toString('hex', data.length - 8) };
  },
  read: async (key) => stored.get(key) ?? null,
  stream: async (key) => (stored.has(key) ? Readable.from([stored.get(key)]) : null),
  size: async (key) => stored.get(key)!.length,
  async write(key, data) {
    const bytes = await buffer(Readable.from(data));
    change();
    stored.set(key, bytes);
  },
  async remove(key) {
    change();
    stored.delete(key);
  },
};

const keys = new ArchiveKeys('rs', secret('password'));
const newMerger = (): Merger => new Merger(keys, 10 * SECOND);
const stamp = (t: number): Timestamp => new Timestamp({ t, i: 1 });
const at = (second: number, term = 1n) => ({ ts: stamp(second).toBigInt(), term });
const segments = async () => segmentsAmong(await listFiles(files, ''));
const ranges = async () =>
  archiveRanges(allSegmentsAmong(await listFiles(files, ''))).map(({ start, end, endReason }) =>
    [start / SECOND, end / SECOND, endReason].filter(Boolean),
  );

const FCV = { op: 'u', ns: 'admin.system.version', o2: { _id: 'featureCompatibilityVersion' } };

/** One entry for each second after `from`. */
async function save(
  from: number,
  to: number,
  special: Record<number, Document> = {},
  timeline = 1,
  open = new Set<bigint>(),
) {
  const draft = new SegmentDraft(timeline, at(from), open);
  const entries = Array.from({ length: to - from }, (_, i) => ({
    op: 'n',
    ts: stamp(from + i + 1),
    t: Long.ONE,
    ...special[from + i + 1],
  }));
  const end = at(to, entries.at(-1)?.t.toBigInt());
  await draft.add({
    start: at(from),
    end,
    entries: Buffer.concat(entries.map((entry) => BSON.serialize(entry))),
  });
  const writer = new ArchiveWriter(keys);
  await writer.listAll(files);
  await writer.add(files, draft);
}

async function read(from: number, term = 1n): Promise<readonly number[]> {
  const [cursor, seconds] = [at(from, term), [] as number[]];
  for (const segment of segmentsAfter(await segments(), cursor))
    for await (const _ of segmentEntries(files, keys, segment, cursor))
      seconds.push(Number(cursor.ts >> 32n));
  return seconds;
}

function reset(): void {
  stored.clear();
  changesLeft = Number.POSITIVE_INFINITY;
}

beforeAll(async () => {
  reset();
  await keys.create(files);
});
beforeEach(reset);

test('overlapping segments yield each entry once, and only to their own history', async () => {
  for (const [from, to] of [
    [1, 3],
    [3, 5],
    [3, 6],
    [5, 8],
  ] as const)
    await save(from, to);
  expect([await read(2), await ranges()]).toEqual([[3, 4, 5, 6, 7, 8], [[1, 8]]]);
  await expect(read(2, 2n)).rejects.toThrow('rolled back');
});

test('a later timeline with earlier timestamps is the one that continues', async () => {
  await save(100, 110);
  await save(5, 7, {}, 2);
  expect([await read(5), await ranges()]).toEqual([
    [6, 7],
    [
      [100, 110, expect.stringContaining('gap')],
      [5, 7],
    ],
  ]);
});

test.for<[string, Document, number]>([
  ['feature compatibility', FCV, 5],
  ['shard', { op: 'i', ns: 'config.shards' }, 5],
  [
    'shard',
    { op: 'i', ns: 'config.system.sharding_ddl_coordinators', o: { _id: { operationType: 'addShard' } } },
    5,
  ],
  [
    'resharded',
    { op: 'c', ns: 'admin.$cmd', o: { applyOps: [{ op: 'i', ns: 'db.system.resharding.1' }] } },
    5,
  ],
  ['restored', { op: 'i', ns: 'admin.pbmRestores' }, 4],
  ['restored', { t: Long.fromNumber(200_000) }, 4],
])('the range ends at an entry that no restore can cross: %s', async ([reason, entry, end]) => {
  await save(1, 5, { 5: entry });
  expect(await ranges()).toEqual([[1, end, expect.stringContaining(reason)]]);
});

test('the range waits for the outcome of a prepared transaction', async () => {
  const open = new Set<bigint>();
  await save(1, 5, { 3: { op: 'c', o: { applyOps: [], prepare: true } } }, 1, open);
  await save(5, 7, {}, 1, open);
  expect(await ranges()).toEqual([[1, 3]]);
  await save(7, 9, { 8: { op: 'c', o: { commitTransaction: 1 }, prevOpTime: { ts: stamp(3) } } }, 1, open);
  expect(await ranges()).toEqual([[1, 9]]);
});

test.for<[string, (key: string, other: string) => unknown]>([
  ['missing', (key) => stored.delete(key)],
  ['truncated', (key) => stored.set(key, stored.get(key)!.subarray(0, -1))],
  ['altered', (key) => stored.get(key)!.fill(0, 200, 210)],
  ['swapped', (key, other) => stored.set(key, stored.get(other)!)],
  [
    'foreign',
    async (key) => {
      const [foreign, plain] = [
        new ArchiveKeys('other', secret('password')),
        await buffer(keys.decrypt(files, (await segments())[0]!.keyId, key)),
      ];
      stored.set(
        key,
        await buffer((await foreign.encrypt(files, await foreign.create(files), [plain], 0)).data),
      );
    },
  ],
])('a %s segment is never read past, and ends the range', async ([, damage]) => {
  for (const from of [4, 6, 8, 10]) await save(from, from + 2);
  const [, second, third] = await segments();
  await damage(second!.key, third!.key);
  await expect(read(4)).rejects.toThrow();
  expect(await ranges()).toEqual([
    [4, 6, RANGE_ENDS.SegmentLost],
    [8, 12],
  ]);
  expect(gapsOf(await segments())).toMatchObject([{ after: { end: at(6) }, until: at(8) }]);
  await save(6, 7);
  await save(7, 8);
  expect([await ranges(), await restored(4)]).toEqual([[[4, 12]], 8]);
});

/** The number of entries that a restore reads after this second. */
async function restored(from: number): Promise<number> {
  const oplog = { replicaSet: 'rs', continuous: true, password: secret('password') };
  const cursor = at(from);
  let count = 0;
  for (const file of await savedFiles(files, oplog, cursor, Number.POSITIVE_INFINITY))
    count += (await Array.fromAsync(file.entries(cursor))).length;
  return count;
}

test('the mark of a damaged segment ends with a successful read, or with the segment', async () => {
  for (const from of [4, 6]) await save(from, from + 2);
  const { key } = (await segments())[0]!;
  const intact = stored.get(key)!;
  const alter = async (): Promise<void> => {
    stored.set(key, Buffer.from(intact).fill(0, 200, 210));
    await expect(restored(4)).rejects.toThrow('missing or damaged');
  };
  await alter();
  stored.set(key, intact);
  expect(await ranges()).toEqual([
    [4, 4, RANGE_ENDS.SegmentLost],
    [6, 8],
  ]);
  expect([await restored(4), await ranges()]).toEqual([4, [[4, 8]]]);
  await alter();
  await pruneOplog(files, 7 * SECOND, 0);
  expect([...stored.keys()].filter((name) => name.startsWith(key))).toEqual([]);
});

test('a listing and a restore name a missing key', async () => {
  await save(4, 6);
  const file = `oplog/rs/key-${(await segments())[0]!.keyId}.age`;
  stored.delete(file);
  const named = `the key file ${file} of the oplog archive is missing`;
  expect(await ranges()).toEqual([[4, 4, named]]);
  await expect(restored(4)).rejects.toThrow(named);
});

test('a wrong password is not taken for damage', async () => {
  await save(1, 2);
  const entries = segmentEntries(
    files,
    new ArchiveKeys('rs', secret('other')),
    (await segments())[0]!,
    at(1),
  );
  await expect(entries.next()).rejects.toThrow('put the previous password back');
});

test('a merged segment that cannot be read back is written again before its parts are deleted', async () => {
  for (const from of [6, 8, 10]) await save(from, from + 2);
  const merger = newMerger();
  await merger.pass(files);
  stored.get((await segments())[0]!.key)!.fill(0, 200, 210);
  for (const _ of [1, 2, 3]) await merger.pass(files);
  expect([await read(6), (await segments()).length]).toEqual([[7, 8, 9, 10, 11, 12], 2]);
});

test('merging changes no range and no entry, wherever it is interrupted', async () => {
  const step = fc.record({ length: fc.integer({ min: 1, max: 5 }), overlap: fc.nat(1), kind: fc.nat(9) });
  await fc.assert(
    fc.property(
      fc.array(step, { minLength: 4, maxLength: 10 }),
      fc.array(fc.nat(5), { maxLength: 3 }),
      async (steps, cuts) => {
        reset();
        const special: Record<number, Document> = {};
        let [end, timeline] = [DAY / SECOND - 15, 1];
        const starts = [end];
        for (const { length, overlap, kind } of steps) {
          if (kind === 0) special[end + 1] = FCV;
          await save(end - overlap, end + length, special, timeline);
          end += length;
          if (kind === 1) [end, timeline] = [end + 3, starts.push(end + 3)];
        }
        const restores = async () => [
          await ranges(),
          ...(await Promise.all(starts.map((start) => read(start)))),
        ];
        const before = await restores();
        for (const cut of [...cuts, 99, 99, 99]) {
          changesLeft = cut;
          // Two members may merge at the same time.
          await Promise.allSettled([newMerger().pass(files), cut % 2 === 0 && newMerger().pass(files)]);
          expect(await restores()).toEqual(before);
        }
        expect(mergeGroups(await segments(), 10 * SECOND)).toEqual([]);
      },
    ),
    { numRuns: 15 },
  );
});

test('a member that has only copied the key repairs it, but not with a wrong password', async () => {
  const id = await new ArchiveKeys('rs', secret('password')).create(files);
  const name = `oplog/rs/key-${id}.age`;
  const intact = Buffer.from(stored.get(name)!);
  const [standby, stranger] = [
    new ArchiveKeys('rs', secret('password')),
    new ArchiveKeys('rs', secret('other')),
  ];
  for (const member of [standby, stranger]) await member.keepCopy(files, id);
  stored.set(name, Buffer.from(intact).fill(0, 150, 170));
  await expect(stranger.open(files, id)).rejects.toThrow('does not open');
  expect(stored.get(name)).not.toEqual(intact);
  await standby.open(files, id);
  expect(stored.get(name)).toEqual(intact);
});

test('pruning keeps the segment in which a snapshot ends, and the key', async () => {
  for (const from of [1, 3, 5]) await save(from, from + 2);
  await pruneOplog(files, 5 * SECOND, 0);
  expect([await read(5), await ranges()]).toEqual([[6, 7], [[3, 7]]]);
});

test.for([500, 5 * MIB])('a window of 14 days has at most 2,000 files, with %i bytes every 10 s', (size) => {
  let all: Segment[] = [];
  let most = 0;
  const piece = { key: '', keyId: '', version: '', timeline: 1, plainBytes: size, size };
  // Retention keeps up to two days more. The passes run much less often here than they do in an agent.
  for (let second = 0; second < (16 * DAY) / SECOND; second += 10) {
    all.push({ ...piece, start: at(second), end: at(second + 10) });
    if (second % 14_400 !== 890) continue;
    for (const _ of [1, 2]) {
      const groups = new Map(
        mergeGroups(all, MERGE_PERIOD).flatMap((group) => group.map((part) => [part, group])),
      );
      all = all.flatMap((segment) => {
        const group = groups.get(segment) ?? [segment];
        const size = group[0] === segment && group.reduce((sum, part) => sum + part.size, 0);
        return size ? { ...segment, end: group.at(-1)!.end, size } : [];
      });
    }
    most = Math.max(most, all.length);
  }
  const awaitingDeletion = 2 * (MERGE_PERIOD / (10 * SECOND));
  expect(most + awaitingDeletion).toBeLessThanOrEqual(2_000);
});

test('the ranges end at a fork, whatever either side has uploaded or merged since', async () => {
  const untilFork = async (second: number) =>
    rangesUntilFork(await segments(), at(second)).map(({ start, limit, endCode }) => [
      start / SECOND,
      limit,
      endCode,
    ]);
  const endingAt = (seconds: number) => [[100, { seconds, increment: 2, term: 1 }, 'Forked']];
  await save(100, 103);
  expect(await untilFork(105)).toEqual(endingAt(103));
  await save(103, 107);
  await save(107, 112, { 109: FCV });
  await save(110, 125, {}, 2);
  expect(await untilFork(105)).toEqual(endingAt(105));
  for (const _ of [1, 2]) await newMerger().pass(files);
  expect((await segments()).map(({ start }) => start)).not.toContainEqual(at(103));
  expect(await untilFork(105)).toEqual(endingAt(105));
  expect(await read(100)).toEqual(expect.arrayContaining([101, 102, 103, 104, 105]));
});
