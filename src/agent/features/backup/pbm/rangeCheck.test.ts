import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BSON, Long, Timestamp } from 'mongodb';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { parseOplogFiles } from '../../../../backup/pbm/layout.ts';
import { rangesOf } from '../../../../backup/pbm/metadata.ts';
import { directoryFiles, type StorageFiles } from '../../../../backup/storage/files.ts';
import { listBackups } from '../../../../backup/stored/backups.ts';
import { MINUTE } from '../../../../base/units.ts';
import { RANGE_ENDS } from '../../../../model/kinds/rangeEnd.ts';
import type { OplogRange } from '../../../../protocol/oplogRanges.ts';
import type { PbmInventory } from '../../../../protocol/pbm/contract.ts';
import type { PbmCollections } from './collections.ts';
import type { PbmAccess } from './context.ts';
import { RangeCheck } from './rangeCheck.ts';

const LOST = expect.stringContaining('missing from the storage');

let path: string;
let files: StorageFiles;
/** The chunks that PBM lists. */
let keys: string[];

beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'belay-ranges-'));
  files = directoryFiles(path, new AbortController().signal);
  keys = [];
  vi.useFakeTimers({ toFake: ['Date'], now: MINUTE });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(path, { recursive: true });
});

const keyOf = (from: number, to: number): string =>
  `pbmPitr/rs/19700101/197001010000${from}-1.197001010000${to}-1.oplog`;

async function save(from: number, to: number): Promise<void> {
  const entry = (t: number): Uint8Array =>
    BSON.serialize({ ts: new Timestamp({ t, i: 1 }), t: new Long(1), op: 'n', ns: '', o: {} });
  await files.write(keyOf(from, to), Buffer.concat([entry(from), entry(to)]));
  if (!keys.includes(keyOf(from, to))) keys.push(keyOf(from, to));
}

/** Starts a check as a new primary does. The result reads the ranges. */
function start(firstRange = 0): () => Promise<readonly OplogRange[]> {
  const collections = {
    storage: async () => ({ type: 'filesystem', path }),
    chunkFiles: async (after: Readonly<Record<string, { readonly end: string }>>) =>
      parseOplogFiles(keys).flatMap(({ key, end_ts }) =>
        end_ts.toBigInt() > BigInt(after['rs']?.end ?? 0) ? key : [],
      ),
    oplogStart: async () => rangesOf(parseOplogFiles(keys))[0]?.start,
  } as unknown as PbmCollections;
  const access = { withStorage: (work) => work(files) } as PbmAccess;
  const check = new RangeCheck(path, collections, access, () => {});
  return async () => {
    const ranges: readonly OplogRange[] = rangesOf(parseOplogFiles(keys)).slice(firstRange);
    const pitr = { enabled: true, running: true, ranges };
    return (await check.apply({ pitr } as PbmInventory)).pitr.ranges;
  };
}

test('a range never crosses a chunk that PBM lists and the storage lacks', async () => {
  await save(10, 20);
  keys.push(keyOf(20, 30));
  await save(30, 40);
  const ranges = start();
  await expect.poll(ranges).toEqual([{ start: 10_000, end: 20_000 }]);
  vi.setSystemTime(4 * MINUTE);
  expect(await ranges()).toEqual([{ start: 10_000, end: 20_000 }]);
  vi.setSystemTime(10 * MINUTE);
  const split = [
    { start: 10_000, end: 20_000, endReason: LOST, endCode: 'Other' },
    { start: 30_000, end: 40_000 },
  ];
  await expect.poll(ranges).toEqual(split);
  await expect.poll(start()).toEqual(split);
  await save(20, 30);
  await save(40, 50);
  await expect.poll(ranges).toEqual([{ start: 10_000, end: 50_000 }]);
});

test('a listing tells oplog that was never saved from chunks that were lost', async () => {
  for (const [from, to] of [
    [10, 15],
    [20, 30],
    [30, 40],
    [40, 50],
  ] as const)
    await save(from, to);
  await expect.poll(start()).toHaveLength(2);
  await expect.poll(() => files.read('belay-oplog.json')).not.toBeNull();
  await files.remove(keyOf(30, 40));
  expect((await listBackups(files))[0]?.ranges.map(({ endReason }) => endReason)).toEqual([
    RANGE_ENDS.NotSaved,
    LOST,
    undefined,
  ]);
});

test('a break is kept while its chunks are, also if no range has them', async () => {
  const breaks = async (): Promise<unknown> =>
    JSON.parse(String(await files.read('belay-oplog.json')))?.breaks;
  await save(10, 15);
  await save(20, 25);
  await save(30, 35);
  await start(2)();
  await expect.poll(breaks).toMatchObject([{ to: 20_000 }, { to: 30_000 }]);
  keys = keys.slice(2);
  await save(35, 40);
  await start()();
  await expect.poll(breaks).toMatchObject([{ to: 30_000 }]);
});
