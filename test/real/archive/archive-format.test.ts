// @module-tag upgrade
/** The archive's encryption against the `age` program and release 0.4.0, and its search against that release. It starts no server. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { generateX25519Identity } from 'age-encryption';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decrypt, encrypt, NotAuthentic } from '../../../src/backup/archive/age.ts';
import { ArchiveKeys } from '../../../src/backup/archive/keys.ts';
import { Scan } from '../../../src/backup/search/scan.ts';
import { directoryFiles } from '../../../src/backup/storage/files.ts';
import { secret } from '../../../src/base/secret.ts';
import { KIB, MIB } from '../../../src/base/units.ts';
import type { DestructiveWrite } from '../../../src/protocol/oplogSearch.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { releasedModule } from '../../support/release.ts';
import {
  finishScan,
  HISTORY_PASSWORD,
  historyQuery,
  randomHistories,
  saveHistory,
} from '../../support/savedHistory.ts';

const CHUNK = 64 * KIB;
const SEALED = CHUNK + 16;
const SIZES = [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK, 8 * CHUNK, 8 * CHUNK + 1, 300 * CHUNK + 7];

const directory = scratch();
const files = directoryFiles(directory.path, new AbortController().signal);
const identityFile = `${directory.path}/identity`;
let identity: string;

beforeAll(async () => {
  identity = await generateX25519Identity();
  writeFileSync(identityFile, `${identity}\n`);
});
afterAll(() => directory.remove());

/** Null if the program refuses its input. */
function age(mode: '--encrypt' | '--decrypt', input: Buffer): Buffer | null {
  writeFileSync(`${directory.path}/input`, input);
  const { status, stdout, error } = spawnSync('age', [mode, '-i', identityFile, `${directory.path}/input`], {
    maxBuffer: 64 * MIB,
  });
  if (error) throw error;
  return status === 0 ? stdout : null;
}

/** In pieces that end neither with the header nor with a chunk. */
function* piecesOf(data: Buffer, size = 50_001): Generator<Buffer> {
  for (let at = 0; at < data.length; at += size) yield data.subarray(at, at + size);
}

const encrypted = async (plain: Buffer, key = identity): Promise<Buffer> =>
  buffer((await encrypt(key, piecesOf(plain), plain.length)).data);

test.for(SIZES)('Belay and the age program open what the other has encrypted: %i bytes', async (size) => {
  const plain = randomBytes(size);
  const own = await encrypted(plain);
  expect(own.length).toBe((await encrypt(identity, [], size)).size);
  expect(age('--decrypt', own)?.equals(plain)).toBe(true);
  const foreign = age('--encrypt', plain)!;
  for (const pieces of [[foreign], piecesOf(foreign, size < CHUNK ? 7 : SEALED)])
    expect((await buffer(decrypt(identity, pieces))).equals(plain)).toBe(true);
});

/** `start` is the header with the nonce. */
type Damage = (start: Buffer, ...chunks: Buffer[]) => Buffer[];

const flipped = (data: Buffer, at: number): Buffer => Buffer.from(data).fill(data[at]! ^ 1, at, at + 1);

const DAMAGE: Readonly<Record<string, Damage>> = {
  'no content': () => [],
  'half a header': (start) => [start.subarray(0, 100)],
  'half a nonce': (start) => [start.subarray(0, -8)],
  'no chunk': (start) => [start],
  'no last chunk': (start, a, b) => [start, a, b],
  'no middle chunk': (start, a, _, c) => [start, a, c],
  'half a tag after a chunk': (start, a, b) => [start, a, b.subarray(0, 8)],
  'no last byte': (start, a, b, c) => [start, a, b, c.subarray(0, -1)],
  'reordered chunks': (start, a, b, c) => [start, b, a, c],
  'a repeated chunk': (start, a, b, c) => [start, a, b, c, c],
  'a trailing byte': (...parts) => [...parts, Buffer.of(0)],
  'an altered version': (start, ...chunks) => [flipped(start, 20), ...chunks],
  'an altered header MAC': (start, ...chunks) => [flipped(start, start.length - 30), ...chunks],
  'an altered nonce': (start, ...chunks) => [flipped(start, start.length - 1), ...chunks],
  'an altered chunk': (start, a, b, c) => [start, a, flipped(b, 5), c],
  'an altered tag': (start, a, b, c) => [start, a, b, flipped(c, c.length - 1)],
};

test.for(Object.keys(DAMAGE))(
  'both refuse a file with %s, and Belay yields only intact data',
  async (name) => {
    for (const size of [3 * CHUNK, 2 * CHUNK + 100]) {
      const plain = randomBytes(size);
      for (const file of [await encrypted(plain), age('--encrypt', plain)!]) {
        const start = file.length - size - 3 * 16;
        const damaged = Buffer.concat(
          DAMAGE[name]!(file.subarray(0, start), ...piecesOf(file.subarray(start), SEALED)),
        );
        const read: Buffer[] = [];
        const readAll = async (): Promise<void> => {
          for await (const chunk of decrypt(identity, piecesOf(damaged))) read.push(chunk);
        };
        await expect(readAll()).rejects.toThrow(NotAuthentic);
        expect(Buffer.concat(read).equals(plain.subarray(0, read.length * CHUNK))).toBe(true);
        expect(age('--decrypt', damaged)).toBeNull();
      }
    }
  },
);

test('both refuse a file for another key', async () => {
  const file = await encrypted(randomBytes(10), await generateX25519Identity());
  await expect(buffer(decrypt(identity, [file]))).rejects.toThrow(NotAuthentic);
  expect(age('--decrypt', file)).toBeNull();
});

test("release 0.4.0 and this version open each other's keys and files", async () => {
  const released = await releasedModule<{ ArchiveKeys: typeof ArchiveKeys }>(
    '0.4.0',
    'src/backup/archive/keys.ts',
  );
  const password = secret('pässword ﬁ ');
  for (const [Writer, Reader] of [
    [released.ArchiveKeys, ArchiveKeys],
    [ArchiveKeys, released.ArchiveKeys],
  ] as const) {
    const [writer, reader] = [new Writer('keys', password), new Reader('keys', password)];
    const id = await writer.create(files);
    for (const size of SIZES.slice(0, -1)) {
      const plain = randomBytes(size);
      await files.write('file', (await writer.encrypt(files, id, [plain], size)).data);
      expect((await buffer(reader.decrypt(files, id, 'file'))).equals(plain)).toBe(true);
    }
    await expect(new Reader('keys', secret('other')).open(files, id)).rejects.toThrow('does not open');
  }
});

/** The control plane sorts the writes, so an agent may report them in any order. */
function sorted(writes: readonly Pick<DestructiveWrite, 'position' | 'kind' | 'namespace'>[]) {
  const keyOf = ({ position, kind, namespace }: (typeof writes)[number]) =>
    `${position} ${kind} ${namespace}`;
  return writes.toSorted((a, b) => keyOf(a).localeCompare(keyOf(b)));
}

test.for([1, 2, 3, 4, 5, 6])('release 0.4.0 finds the same writes in new segments: seed %i', async (seed) => {
  const released = await releasedModule<{ Scan: typeof Scan }>('0.4.0', 'src/backup/search/scan.ts');
  const seconds = 3_600;
  const histories = await randomHistories(seed, seconds, 1 + (seed % 3));
  const sets = histories.map((_, index) => `seed${seed}-${index}`);
  for (const [index, history] of histories.entries())
    await saveHistory(files, sets[index]!, history, { seconds, segmentSeconds: 40 * seed + 37 * index });
  const query = historyQuery(sets, seconds);
  const expected = await finishScan(new released.Scan(query, HISTORY_PASSWORD), files, query);
  expect(expected.writes.length).toBeGreaterThan(50);
  // Release 0.4.0 could not copy a sharded cluster's time series collection.
  const writes = expected.writes.map((write) =>
    sets.length > 1 && write.kind !== 'dropDatabase' ? { ...write, copyable: true } : write,
  );
  // Nor did it know runs, or say which counts are those of buckets, where a burst ends and how its writes were made.
  const { smallWrites, ...found } = await finishScan(new Scan(query, HISTORY_PASSWORD), files, query);
  const foundWrites = found.writes.map(({ buckets, sweep, sources, until, ...write }) => write);
  expect({ ...found, writes: sorted(foundWrites) }).toEqual({ ...expected, writes: sorted(writes) });
});
