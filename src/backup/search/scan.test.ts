import { afterAll, beforeAll, expect, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import {
  finishScan,
  HISTORY_PASSWORD,
  historyQuery,
  randomHistories,
  saveHistory,
} from '../../../test/support/savedHistory.ts';
import { parsePosition } from '../../base/oplogPosition.ts';
import { MINUTE, SECOND } from '../../base/units.ts';
import type { SearchQuery, SearchResult } from '../../protocol/oplogSearch.ts';
import { directoryFiles, listFiles, type StorageFiles } from '../storage/files.ts';
import { Scan } from './scan.ts';

const SECONDS = 3_600;
const directory = scratch();
const files = directoryFiles(directory.path, new AbortController().signal);
const single = historyQuery(['rs'], SECONDS);
const sharded = historyQuery(['shard0', 'shard1'], SECONDS);

beforeAll(async () => {
  for (const { replicaSets } of [single, sharded])
    for (const [index, history] of (
      await randomHistories(replicaSets.length, SECONDS, replicaSets.length)
    ).entries())
      await saveHistory(files, replicaSets[index]!, history, {
        seconds: SECONDS,
        segmentSeconds: 170 + 63 * index,
      });
});
afterAll(() => directory.remove());

/** Without room for events, a scan reads only forward. */
const forward = (query: SearchQuery, storage = files): Promise<SearchResult> =>
  finishScan(new Scan(query, HISTORY_PASSWORD, 0), storage, query);

const timesOf = ({ writes }: SearchResult): number[] =>
  writes.map(({ position }) => parsePosition(position)!.time);

test.for([
  ['a replica set', single, undefined],
  ['a replica set with too many events', single, 3_000],
  ['a sharded cluster', sharded, undefined],
] as const)('reading %s backward finds the same as reading forward', async ([, query, room]) => {
  const expected = await forward(query);
  expect(new Set(expected.writes.map(({ kind }) => kind)).size).toBe(6);
  expect(await finishScan(new Scan(query, HISTORY_PASSWORD, room), files, query)).toEqual(expected);
});

test('missing segments and a shard that ends early give the same result in both directions', async () => {
  const segmentsOf = async (set: string) =>
    (await listFiles(files, `oplog/${set}/`))
      .map(({ key }) => key)
      .filter((key) => key.includes('.zst'))
      .sort();
  const lost = [...(await segmentsOf('shard0')).slice(6, 14), ...(await segmentsOf('shard1')).slice(-4)];
  const storage: StorageFiles = {
    ...files,
    async *list(path) {
      for await (const file of files.list(path)) if (!lost.includes(file.key)) yield file;
    },
  };
  const expected = await forward(sharded, storage);
  expect(expected.warnings).toHaveLength(2);
  expect(await finishScan(new Scan(sharded, HISTORY_PASSWORD), storage, sharded)).toEqual(expected);
});

test('the newest findings appear first, and an interrupted scan continues to the same result', async () => {
  const scan = new Scan(single, HISTORY_PASSWORD);
  const partial: SearchResult[] = [];
  const stop = new AbortController();
  const storage: StorageFiles = {
    ...files,
    stream(key) {
      partial.push(scan.result(single));
      if (partial.at(-1)!.writes.length > 0) stop.abort();
      return files.stream(key);
    },
  };
  await expect(scan.read(storage, single.until, { signal: stop.signal, advance: () => {} })).rejects.toThrow(
    'abort',
  );
  const first = partial.at(-1)!;
  expect(first.done).toBe(false);
  expect(Math.min(...timesOf(first))).toBeGreaterThan(single.until - 10 * MINUTE);
  expect(scan.serves({ ...single, until: single.since + MINUTE })).toBe(false);
  expect(await finishScan(scan, storage, single)).toEqual(await forward(single));
  expect(scan.serves({ ...single, until: single.since + MINUTE })).toBe(true);
});

test('a scan that has ended continues with a later period', async () => {
  const earlier = { ...single, until: single.until - 500 * SECOND };
  const scan = new Scan(earlier, HISTORY_PASSWORD);
  expect(await finishScan(scan, files, earlier)).toEqual(await forward(earlier));
  expect(await finishScan(scan, files, single)).toEqual(await forward(single));
});
