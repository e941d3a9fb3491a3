import { Readable } from 'node:stream';
import { BSON, Long, Timestamp } from 'mongodb';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type Scratch, scratch } from '../../../../test/support/agent/scratch.ts';
import { savedSpace } from '../../../backup/methods.ts';
import { checkChunk, OPLOG_CHECK_FILE, UNCHECKED } from '../../../backup/pbm/breaks.ts';
import { oplogFiles } from '../../../backup/pbm/layout.ts';
import { directoryFiles, type StorageFiles } from '../../../backup/storage/files.ts';
import { SECOND } from '../../../base/units.ts';
import { savedEntries } from './savedOplog.ts';

/** A second, or a second and a term. */
type Entry = number | readonly [number, number];
let directory: Scratch;
let files: StorageFiles;
const reader = { signal: new AbortController().signal, progress() {}, retrying: vi.fn() };

beforeEach(() => {
  directory = scratch();
  files = directoryFiles(directory.path, new AbortController().signal);
});
afterEach(() => directory.remove());

const keyOf = (from: number, to: number): string =>
  `pbmPitr/rs/19700101/197001010000${from}-1.197001010000${to}-1.oplog`;

async function save(...chunks: readonly (readonly Entry[])[]): Promise<void> {
  for (const chunk of chunks) {
    const entries = chunk.map((entry) => (typeof entry === 'number' ? ([entry, 1] as const) : entry));
    const documents = entries.map(([t, term]) =>
      BSON.serialize({ op: 'n', ts: new Timestamp({ t, i: 1 }), t: Long.fromNumber(term) }),
    );
    await files.write(keyOf(entries[0]?.[0] ?? 0, entries.at(-1)?.[0] ?? 0), Buffer.concat(documents));
  }
}

/** The seconds of the entries after a snapshot that ends in second 11. */
async function read(target: number, term = 1n, increment?: number): Promise<readonly number[]> {
  const range = {
    replicaSet: 'rs',
    last: { ts: (11n << 32n) + term, term },
    time: target * SECOND,
    increment,
  };
  const seconds: number[] = [];
  for await (const entry of savedEntries(files, range, reader))
    seconds.push(Number(entry.uint64('ts') >> 32n));
  return seconds;
}

test('each entry before the target second is read once, across elections', async () => {
  await save([10, 11, 12], [12, 13], [13, [14, 2], [15, 2]]);
  expect(await read(15)).toEqual([12, 13, 14]);
  expect(await read(13)).toEqual([12]);
  expect(await read(12)).toEqual([]);
  expect(await read(15, 0n)).toEqual([12, 13, 14]);
});

test.each([0, 10, 37, 80, 120])(
  'a connection that breaks after %i bytes of each chunk loses and repeats no entry',
  async (length) => {
    await save([10, 11, 12, 13], [13, 14, 15, 16]);
    const [whole, broken] = [files, new Set<string>()];
    async function* cut(key: string): AsyncGenerator<Buffer> {
      broken.add(key);
      yield (await whole.read(key))!.subarray(0, length);
      throw new Error('socket hang up');
    }
    files = {
      ...whole,
      stream: async (key) => (broken.has(key) ? whole.stream(key) : Readable.from(cut(key))),
    };
    expect(await read(16)).toEqual([12, 13, 14, 15]);
    expect(reader.retrying.mock.calls.slice(-2)).toEqual([['socket hang up'], [null]]);
  },
);

test('only the chunks between the snapshot and the time need space', async () => {
  await save([10, 11], [11, 13, 15], [15, 20]);
  expect(await savedSpace(files, { replicaSet: 'rs' }, 12 * SECOND, 14 * SECOND)).toBe(
    2 * (await files.size(keyOf(11, 15))),
  );
});

test('a position excludes its own entry, and is refused beyond the last saved one', async () => {
  await save([10, 11, 12, 13], [13, 14]);
  expect(await read(13, 1n, 1)).toEqual([12]);
  expect(await read(13, 1n, 2)).toEqual([12, 13]);
  expect(await read(14, 1n, 1)).toEqual([12, 13]);
  await expect(read(14, 1n, 3)).rejects.toThrow(/position 14:3.*no oplog is saved/);
  await expect(read(11, 1n, 1)).rejects.toThrow('the snapshot has writes until');
});

test('overlapping chunks give each entry once', async () => {
  await save([10, 11, 12], [11, 12, 13, 14, 15], [12, 13], [13, 14, 15, 16, 17]);
  expect(await read(17)).toEqual([12, 13, 14, 15, 16]);
});

test('a chunk within the one before it does not end the range early', async () => {
  await save([10, 11, 12, 13], [11, 12], [13, 14]);
  let check = UNCHECKED;
  for (const chunk of await oplogFiles(files, 'pbmPitr/rs/')) check = await checkChunk(files, check, chunk);
  expect(check.breaks).toEqual([]);
});

// biome-ignore format: one case a line
test.each<[string, Entry[][], string]>([
  ['starts after the snapshot', [[12, 20]], 'has a gap'],
  ['has a gap', [[10, 11, 12], [13, 20]], 'after 1970-01-01T00:00:12Z, the saved oplog has a gap'],
  ['ends too early', [[10, 11, 14]], 'no oplog is saved'],
  ["lacks the snapshot's last write", [[10, 12, 20]], 'rolled back'],
  ['has it in another term', [[10, [11, 2], [20, 2]]], 'rolled back'],
  ['was rolled back between chunks', [[10, 11, 12], [[12, 2], [20, 2]]], 'rolled back'],
  ['continues after a restore', [[10, 11, [12, 60_000_000], [20, 60_000_000]]], 'the database was restored'],
])('an oplog that %s is refused', async (_, chunks, message) => {
  await save(...chunks);
  await expect(read(15)).rejects.toMatchObject({ fault: 'source', message: expect.stringContaining(message) });
});

test('a time that the snapshot has passed is refused', async () => {
  await expect(read(11)).rejects.toThrow('the snapshot has writes until');
});

test('a chunk that lost whole entries is noticed by its recorded size', async () => {
  await save([10, 11, 20]);
  await files.write(
    OPLOG_CHECK_FILE,
    JSON.stringify({ checked: {}, breaks: [], sizes: [[keyOf(10, 20), 999]] }),
  );
  await expect(read(15)).rejects.toThrow('is missing or damaged');
});
