import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { BSON, Decimal128, type Document, Long, Timestamp, UUID } from 'mongodb';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { snappyChecksum } from '../../storage/blocks.ts';
import { DamagedFile, documentsOf } from '../../storage/documents.ts';
import { directoryFiles, type StorageFiles } from '../../storage/files.ts';
import { sizesOf } from '../layout.ts';
import { changedFiles, readManifest, writeManifest } from '../manifest.ts';
import type { BackupMetadata } from '../metadata.ts';
import { Crc64 } from './crc64.ts';
import { readDumpIndex } from './dumps.ts';
import { removeDuplicates } from './duplicates.ts';
import { filtered } from './filter.ts';

const DUMP = 'b/rs/shop.items';
const uuid = '1'.repeat(32);
const meta = { name: 'b', type: 'logical', last_write_ts: new Timestamp({ t: 20, i: 1 }) } as BackupMetadata;
let path: string;
let files: StorageFiles;

beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'belay-duplicates-'));
  files = directoryFiles(path, new AbortController().signal);
});
afterEach(() => rmSync(path, { recursive: true }));

const bson = (documents: readonly Document[]): Buffer =>
  Buffer.concat(documents.map((one) => BSON.serialize(one)));
const dumpOf = (ids: readonly unknown[]): Buffer => bson(ids.map((_id) => ({ _id })));
const write = (op: string, _id: unknown, ui = uuid): Document => ({
  op,
  ns: 'shop.items',
  ui: new UUID(ui),
  o: { _id },
});
const reuse = (id: unknown, next = id): Document[] => [write('d', id), write('i', next)];
const transaction = (o: Document): Document => ({
  op: 'c',
  ns: 'admin.$cmd',
  lsid: {},
  txnNumber: Long.ONE,
  o,
});
const prepared = (applyOps: Document[]): Document => transaction({ applyOps, prepare: true });

function checksums(data: Buffer): { size: Long; crc: Long } {
  const crc = new Crc64();
  crc.update(data);
  return { size: new Long(data.length), crc: Long.fromBigInt(crc.value) };
}

async function backup(ids: readonly unknown[], oplog: readonly Document[]): Promise<void> {
  const entry = { db: 'shop', ...checksums(dumpOf(ids)) };
  const index = { namespaces: [{ ...entry, collection: 'items' }] };
  await files.write(DUMP, dumpOf(ids));
  await files.write('b/rs/metadata.json', BSON.EJSON.stringify(index, { relaxed: false }));
  await files.write(
    'b/rs/meta.pbm',
    bson([{ specifications: [{ ...entry, name: 'items', uuid, options: { collation: {} } }] }]),
  );
  await files.write(
    'b/rs/oplog/19700101000010-1.19700101000020-1',
    bson(oplog.map((one, i) => ({ ts: new Timestamp({ t: 11, i }), ...one }))),
  );
  await writeManifest(files, 'b', {
    sizes: { 'rs/shop.items': dumpOf(ids).length },
    indexOptions: {},
    skipped: [],
  });
}

const repair = (storage = files): Promise<void> =>
  removeDuplicates({ files: storage, meta, set: 'rs', progress: () => {} });

const changed = async (): Promise<readonly string[]> =>
  changedFiles(await readManifest(files, 'b'), 'b', await sizesOf(files, 'b/'));

async function expectDump(ids: readonly unknown[]): Promise<void> {
  expect(await files.read(DUMP)).toEqual(dumpOf(ids));
  expect((await readDumpIndex(files, 'b', 'rs')).index.namespaces).toMatchObject([checksums(dumpOf(ids))]);
  expect(await changed()).toEqual([]);
  expect(await sizesOf(files, 'b/belay-repair/')).toEqual(new Map());
}

const DECIMAL = { n: new Decimal128('1.0') };
// biome-ignore format: one case a line
test.each<[string, unknown[], Document[], unknown[]]>([
  ['an _id twice', [1, 2, 3, 1], [...reuse(1), ...reuse(2), write('d', 3)], [2, 3]],
  ['an equal number of another type', [{ n: 1 }, DECIMAL], reuse({ n: 1 }, DECIMAL), [DECIMAL]],
  ['a string that the collation takes for equal', ['a', 'b', 'A'], reuse('a', 'A'), ['b', 'A']],
  ['a committed transaction', [1, 2, 1], [prepared(reuse(1)), transaction({ commitTransaction: 1 })], [2]],
  ['an aborted delete', ['a', 'b', 'a'], [...reuse('a'), prepared(reuse('b')), transaction({ abortTransaction: 1 })], ['b']],
  ['an undecided delete', ['a', 'b', 'a'], [...reuse('a'), prepared(reuse('b'))], ['b']],
  ['a delete in an earlier collection of that name', ['a', 'b', 'a'], [write('d', 'b', '2'.repeat(32)), ...reuse('a')], ['b']],
])('a dump loses only documents that its oplog deletes: %s', async (_, ids, oplog, kept) => {
  await backup(ids, oplog);
  await repair();
  await expectDump(kept);
  expect((await readManifest(files, 'b'))?.sizes['rs/shop.items']).toBe(dumpOf(kept).length);
});

test('a dump is not read unless an _id was reused', async () => {
  await backup([1, 2], [write('i', 2), write('d', 2), write('i', 3)]);
  await files.remove(DUMP);
  await expect(repair()).resolves.toBeUndefined();
});

test('a damaged dump gets no new checksum', async () => {
  await backup([1, 2, 1], reuse(1));
  await files.write(DUMP, dumpOf([1, 3, 1]));
  await expect(repair()).rejects.toThrow(DamagedFile);
  expect(await files.read(DUMP)).toEqual(dumpOf([1, 3, 1]));
});

describe.each([true, false])('on a storage that renames files: %s', (renames) => {
  /** Calls `after` when a file has been written. */
  function storage(after: (key: string) => unknown = () => {}): StorageFiles {
    const { rename, ...rest } = files;
    return {
      ...rest,
      write: (key, data) => files.write(key, data).then(async () => void (await after(key))),
      ...(renames && { rename: (from, to) => rename!(from, to).then(() => void after(to)) }),
    };
  }
  beforeEach(() => backup([1, 2, 1], reuse(1)));

  test.each([1, 2, 3, 4, 5, 6, 7])(
    'a repair that is killed after write %i is completed by the next',
    async (last) => {
      let writes = 0;
      const killed = storage(() => {
        if (++writes === last) throw new Error('killed');
      });
      await expect(repair(killed)).rejects.toThrow('killed');
      expect(await changed()).toEqual([]);
      await repair(storage());
      await expectDump([2]);
    },
  );

  test('the dump stays if the storage changes its replacement', async () => {
    const faulty = storage((key) => key.includes('belay-repair') && files.write(key, dumpOf([3])));
    await expect(repair(faulty)).rejects.toThrow('as it was written');
    await expectDump([1, 2, 1]);
  });

  if (!renames)
    test('the replacement stays if the storage changes its copy', async () => {
      await expect(repair(storage((key) => key === DUMP && files.write(key, 'x')))).rejects.toThrow(
        'as it was written',
      );
      await repair(storage());
      await expectDump([2]);
    });
});

test.each([
  new RangeError('Array buffer allocation failed'),
  Object.assign(new Error('zlib'), { code: 'Z_MEM_ERROR' }),
])('a lack of memory is not damage: %s', async (error) => {
  const stream = async (): Promise<Readable> =>
    new Readable({
      read() {
        this.destroy(error);
      },
    });
  await expect(documentsOf({ ...files, stream }, DUMP, '').next()).rejects.toBe(error);
});

test('the checksum has the check value of CRC-64/XZ', () => {
  expect(checksums(Buffer.from('123456789')).crc.toUnsigned().toString(16)).toBe('995dc9bbdf1939fa');
});

/** Blocks of ten literal bytes, so that each document spans several. */
const inBlocks =
  (header: string, frame: (block: Buffer) => Buffer, trailer = '') =>
  (data: Buffer): Buffer =>
    Buffer.concat([
      Buffer.from(header, 'hex'),
      ...Array.from({ length: data.length / 10 }, (_, n) => frame(data.subarray(10 * n, 10 * n + 10))),
      Buffer.from(trailer, 'hex'),
    ]);
const snappy = (block: Buffer): Buffer =>
  Buffer.of(
    0,
    16,
    0,
    0,
    ...new Uint8Array(Uint32Array.of(snappyChecksum(block)).buffer),
    10,
    9 << 2,
    ...block,
  );

test.each<[string, (data: Buffer) => Buffer]>([
  ['', (data) => data],
  ['.gz', gzipSync],
  ['.zst', zstdCompressSync],
  ['.s2', inBlocks('ff06000053327354774f', snappy)],
  ['.snappy', inBlocks('ff060000734e61507059', snappy)],
  ['.lz4', inBlocks('04224d18607073', (block) => Buffer.of(11, 0, 0, 0, 10 << 4, ...block), '00000000')],
])('any documents can be removed from a file with the suffix "%s"', async (suffix, encode) => {
  const ids = [0, 1, 2, 3, 4];
  await files.write('file', encode(dumpOf(ids)));
  for (let mask = 0; mask < 32; mask++) {
    const keeps = (id: number): boolean => Boolean(mask & (1 << id));
    const stream = async (): Promise<Readable> =>
      Readable.from(filtered(files, 'file', suffix, (bytes) => keeps(BSON.deserialize(bytes)['_id'])));
    const read = await Readable.from(documentsOf({ ...files, stream }, '', suffix)).toArray();
    expect(Buffer.concat(read)).toEqual(dumpOf(ids.filter(keeps)));
  }
});
