/**
 * The CPU time of one upload to an archive of 70,000 files, two years of a busy replica set, against one of 1,400, two weeks.
 * The storage is in memory, so that only Belay's own work counts.
 */
import { BSON, Long, Timestamp } from 'mongodb';
import { SegmentDraft } from '../src/backup/archive/frames.ts';
import { ArchiveKeys } from '../src/backup/archive/keys.ts';
import { type Position, segmentKey } from '../src/backup/archive/layout.ts';
import { MERGE_PERIOD } from '../src/backup/archive/merge.ts';
import { ArchiveWriter } from '../src/backup/archive/writer.ts';
import type { StorageFiles } from '../src/backup/storage/files.ts';
import { secret } from '../src/base/secret.ts';
import { type Millis, SECOND } from '../src/base/units.ts';
import { timestampAt } from '../src/collections/oplog/timestamp.ts';
import { type BenchResult, compared, measured, median } from './lib.ts';

export const name = 'archive-history';
export const withoutMongodb = true;

const [FEW, MANY] = [1_400, 70_000];
const ROUNDS = 40;
const UPLOADS_PER_ROUND = 20;
const INTERVAL: Millis = 10 * SECOND;

const at = (time: Millis): Position => ({ ts: timestampAt(time, 1), term: 1n });

function memoryFiles(): StorageFiles {
  const stored = new Map<string, Buffer>();
  const unused = (): never => {
    throw new Error('an upload does not stream or delete files');
  };
  return {
    async *list(directory) {
      for (const [key, { length }] of stored)
        if (key.startsWith(directory)) yield { key, size: length, version: '' };
    },
    read: async (key) => stored.get(key) ?? null,
    size: async (key) => stored.get(key)?.length ?? 0,
    write: async (key, data) => void stored.set(key, data as Buffer),
    stream: unused,
    remove: unused,
  };
}

async function cpuOf(work: () => Promise<unknown>): Promise<Millis> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

async function archiveOf(fileCount: number) {
  const [files, keys] = [memoryFiles(), new ArchiveKeys('rs', secret('password'))];
  const keyId = await keys.create(files);
  let end = Date.now() - fileCount * MERGE_PERIOD;
  for (let i = 0; i < fileCount; i++, end += MERGE_PERIOD) {
    const contents = { timeline: 1, start: at(end), end: at(end + MERGE_PERIOD), plainBytes: 1 };
    await files.write(segmentKey('rs', contents, keyId, 1), Buffer.alloc(1));
  }
  const writer = new ArchiveWriter(keys);
  const listingMillis = await cpuOf(() => writer.listAll(files));
  const upload = async (): Promise<void> => {
    const start = at(end);
    end += INTERVAL;
    const entry = { op: 'n', ts: new Timestamp(at(end).ts), t: Long.ONE, wall: new Date(end) };
    const draft = new SegmentDraft(1, start, new Set());
    await draft.add({ start, end: at(end), entries: Buffer.from(BSON.serialize(entry)) });
    await writer.add(files, draft);
  };
  const uploadMillis: Millis[] = [];
  const round = async (): Promise<void> => {
    const total = await cpuOf(async () => {
      for (let i = 0; i < UPLOADS_PER_ROUND; i++) await upload();
    });
    uploadMillis.push(total / UPLOADS_PER_ROUND);
  };
  return { listingMillis, uploadMillis, round };
}

export async function run(): Promise<readonly BenchResult[]> {
  const [few, many] = [await archiveOf(FEW), await archiveOf(MANY)];
  for (let round = 0; round < ROUNDS; round++)
    for (const archive of round % 2 === 0 ? [few, many] : [many, few]) await archive.round();
  return [
    compared('archive-history: CPU of an upload', median(many.uploadMillis), 'ms', median(few.uploadMillis), {
      ratioAtMost: 1.2,
    }),
    measured('archive-history: CPU of a background listing of 70,000 files', many.listingMillis, 'ms'),
  ];
}
