import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BSON, type Document, Long, Timestamp } from 'mongodb';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { makeRng } from '../../base/rng.ts';
import { secret } from '../../base/secret.ts';
import { directoryFiles, inBatches, listFiles, type StorageFiles } from '../storage/files.ts';
import { archiveRanges } from './chains.ts';
import { SegmentDraft } from './frames.ts';
import { ArchiveKeys } from './keys.ts';
import { type Position, type Segment, segmentKey, segmentsAmong } from './layout.ts';
import { ArchiveWriter } from './writer.ts';

const FCV = { op: 'u', ns: 'admin.system.version', o2: { _id: 'featureCompatibilityVersion' } };
const HOUR = 3_600;

const keys = new ArchiveKeys('rs', secret('password'));
let root: string;
let files: StorageFiles;
/** The directories that have been listed through `files`. */
let listings: string[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'belay-writer-'));
  const directory = directoryFiles(root, new AbortController().signal);
  listings = [];
  files = {
    ...directory,
    async *list(path) {
      listings.push(path);
      const found = await listFiles(directory, path);
      yield* found;
    },
  };
});
afterEach(() => rmSync(root, { recursive: true }));

const stamp = (second: number): Timestamp => new Timestamp({ t: second, i: 1 });
const at = (second: number): Position => ({ ts: stamp(second).toBigInt(), term: 1n });
const newWriter = (): ArchiveWriter => new ArchiveWriter(keys);
const storedRanges = async () => archiveRanges(segmentsAmong(await listFiles(files, '')));

async function listedWriter(): Promise<ArchiveWriter> {
  const writer = newWriter();
  await writer.listAll(files);
  return writer;
}

async function upload(
  writer: ArchiveWriter,
  from: number,
  to: number,
  entry: Document = {},
): Promise<Segment> {
  const draft = new SegmentDraft(1, at(from), new Set());
  const entries = Buffer.from(BSON.serialize({ op: 'n', ts: stamp(to), t: Long.ONE, ...entry }));
  await draft.add({ start: at(from), end: at(to), entries });
  return writer.add(files, draft);
}

test('uploads list nothing, and give the ranges of a listing', async () => {
  const writer = await listedWriter();
  const { keyId } = await upload(writer, 1, 10);
  // Old segments with breaks and gaps, more than the writer keeps apart.
  const rng = makeRng(1);
  const starts = Array.from({ length: 130 }, (_, i) => 10 * (i + 1)).filter(
    (start) => start > 200 || rng.chance(0.8),
  );
  await inBatches(starts, (start) => {
    const broken = rng.chance(0.2)
      ? { kind: 'fcv', from: (start + 2) * 1_000, to: (start + 3) * 1_000 }
      : undefined;
    const contents = { timeline: 1, start: at(start), end: at(start + 10), plainBytes: 1, break: broken };
    return files.write(segmentKey('rs', contents, keyId, 3), 'old');
  });
  await writer.listAll(files);
  listings = [];
  for (let from = 1_310; from < 1_500; from += 10)
    await upload(writer, from, from + 10, from === 1_400 ? FCV : {});
  expect(listings).toEqual([]);
  expect(writer.ranges).toEqual(await storedRanges());
  expect(writer.ranges.length).toBeGreaterThan(10);
});

test('a slow listing does not lose the segments that are uploaded meanwhile', async () => {
  const writer = await listedWriter();
  await upload(writer, 1, 10);
  const gate = Promise.withResolvers<void>();
  const stale = await listFiles(files, '');
  const slow: StorageFiles = {
    ...files,
    async *list() {
      await gate.promise;
      yield* stale;
    },
  };
  const listing = writer.listAll(slow);
  await upload(writer, 10, 20);
  const last = await upload(writer, 20, 30);
  gate.resolve();
  await listing;
  expect([writer.tip?.key, writer.ranges]).toEqual([last.key, await storedRanges()]);
});

test('a new uploader lists only the hours after a known segment, and knows that it lacks the history', async () => {
  const first = await listedWriter();
  await upload(first, 1, HOUR + 1);
  const known = await upload(first, HOUR + 1, HOUR + 2);
  await upload(first, HOUR + 2, 5 * HOUR);
  const last = await upload(first, 5 * HOUR, 5 * HOUR + 1);
  const writer = newWriter();
  writer.learn([writer.parse(known)!]);
  listings = [];
  expect(await writer.followTip(files)).toBe(true);
  expect(listings).toEqual(['oplog/rs/1970010101/', 'oplog/rs/1970010105/']);
  expect([writer.tip?.key, writer.isComplete]).toEqual([last.key, false]);
  await upload(writer, 5 * HOUR + 1, 5 * HOUR + 2);
  expect(await storedRanges()).toHaveLength(1);
});

test('a known segment that the storage lacks is not confirmed', async () => {
  const writer = await listedWriter();
  await upload(writer, 1, 10);
  await files.remove((await upload(writer, 10, 20)).key);
  expect(await writer.followTip(files)).toBe(false);
});

test('an announced segment that does not continue the known ones is not reported as a gap', async () => {
  const [uploader, standby] = [await listedWriter(), newWriter()];
  await upload(uploader, 1, 10);
  await standby.listAll(files);
  await upload(uploader, 10, 20);
  standby.learn([await upload(uploader, 20, 30)]);
  expect(standby.isComplete).toBe(false);
  expect(standby.ranges.map(({ start, endReason }) => [start, endReason])).toEqual([[20_000, undefined]]);
});

test('an upload fails if the storage keeps only a part of it', async () => {
  const writer = await listedWriter();
  const first = await upload(writer, 1, 10);
  const { write } = files;
  files.write = (key, data) => write(key, (data as Buffer).subarray(1));
  await expect(upload(writer, 10, 20)).rejects.toThrow('with the size that was written');
  expect(writer.tip).toEqual(first);
});

test('the key is written again before the first segment in an emptied storage', async () => {
  const writer = await listedWriter();
  await upload(writer, 1, 10);
  for (const { key } of await listFiles(files, '')) await files.remove(key);
  writer.recheckKey();
  await upload(writer, 10, 20);
  expect(await storedRanges()).toMatchObject([{ start: 10_000, end: 20_000 }]);
});
