import { Timestamp } from 'mongodb';
import { beforeEach, expect, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { DAY, SECOND } from '../../base/units.ts';
import { chunkSizes } from '../pbm/layout.ts';
import { directoryFiles, type StorageFiles } from '../storage/files.ts';
import { ListingCache } from '../storage/listingCache.ts';
import { listBackups } from './backups.ts';

let files: StorageFiles;
let cache: ListingCache;
let reads: string[];

beforeEach(() => {
  const directory = scratch();
  const plain = directoryFiles(directory.path, new AbortController().signal);
  [cache, reads] = [new ListingCache(), []];
  files = {
    ...plain,
    read: (key) => {
      reads.push(key);
      return plain.read(key);
    },
  };
  return () => directory.remove();
});

const nameOf = (second: number): string => new Date(second * SECOND).toISOString().replace('.000', '');

async function save(second: number): Promise<void> {
  const name = nameOf(second);
  const times = { start_ts: second, last_transition_ts: second, last_write_ts: { T: second, I: 1 } };
  await files.write(`db/${name}/rs/dump`, 'data');
  await files.write(`db/${name}/belay.json`, JSON.stringify({ sizes: { 'rs/dump': 4 }, indexOptions: {} }));
  await files.write(
    `db/${name}.pbm.json`,
    JSON.stringify({ name, type: 'logical', status: 'done', ...times }),
  );
}

const problems = async (): Promise<readonly string[] | undefined> =>
  (await listBackups(files, undefined, cache))[0]?.backups.flatMap(({ name, problem }) =>
    problem ? name : [],
  );

test('finished backups are read once, and their files are checked in turn', async () => {
  await Promise.all(Array.from({ length: 60 }, (_, second) => save(second)));
  expect(await problems()).toEqual([]);
  for (const second of [0, 59]) await files.write(`db/${nameOf(second)}/rs/dump`, 'cut');
  reads = [];
  expect(await problems()).toEqual([nameOf(59)]);
  expect(reads.filter((key) => !key.includes(nameOf(59)))).toEqual(['db/belay-oplog.json']);
  expect(await problems()).toEqual([nameOf(59), nameOf(0)]);
  await files.remove(`db/${nameOf(0)}.pbm.json`);
  await files.write(`db/${nameOf(59)}/rs/dump`, 'data');
  expect(await problems()).toEqual([]);
});

test('only the days of a period are listed, unless an earlier chunk reaches into it', async () => {
  const keyOf = (from: number, to: number): string =>
    `pbmPitr/rs/197001${from}/197001${from}000000-1.197001${to}000000-1.oplog`;
  for (const key of [keyOf(10, 20), keyOf(20, 22), keyOf(22, 23)]) await files.write(key, 'x');
  const listed = async (from: number, to: number): Promise<readonly string[]> => [
    ...(
      await chunkSizes(files, 'rs', new Timestamp({ t: ((from - 1) * DAY) / SECOND, i: 1 }), (to - 1) * DAY)
    ).keys(),
  ];
  expect(await listed(21, 23)).toEqual([keyOf(20, 22), keyOf(22, 23)]);
  expect(await listed(15, 21)).toContain(keyOf(10, 20));
});
