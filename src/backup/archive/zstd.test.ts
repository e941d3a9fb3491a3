import { createHash } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { KIB, MIB } from '../../base/units.ts';
import { compress, decompress } from './zstd.ts';

const noise = (outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update('seed').digest();

test('an empty frame, which the compressor appends when a frame fills its output exactly, changes nothing', async () => {
  const frames = [await compress(noise(100)), zstdCompressSync('')];
  expect(await decompress(Buffer.concat(frames))).toEqual(noise(100));
});

test('each batch is a frame of its own, also when several are compressed at once', async () => {
  const batches = [noise(5), noise(3 * MIB), Buffer.alloc(16 * MIB, 'oplog'), noise(100 * KIB)];
  for (const _ of [1, 2])
    for (const [index, frame] of (await Promise.all(batches.map(compress))).entries())
      expect((await decompress(frame)).equals(batches[index]!)).toBe(true);
});
