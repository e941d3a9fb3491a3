import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { BSON, Decimal128, type Document, Long, Timestamp, UUID } from 'mongodb';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { BackupMetadata } from '../pbmMetadata.ts';
import { compressed } from '../storage/compress.ts';
import { Crc64 } from '../storage/crc64.ts';
import { DamagedFile, documentsOf } from '../storage/documents.ts';
import { readDumpIndex } from '../storage/dumpIndex.ts';
import { directoryFiles, type StorageFiles } from '../storage/files.ts';
import { readManifest, writeManifest } from '../storage/manifest.ts';
import { removeDuplicates } from './duplicates.ts';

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

async function expectDump(ids: readonly unknown[]): Promise<void> {
  expect(await files.read(DUMP)).toEqual(dumpOf(ids));
  expect((await readDumpIndex(files, 'b', 'rs')).index.namespaces).toMatchObject([checksums(dumpOf(ids))]);
  expect((await readManifest(files, 'b'))?.sizes['rs/shop.items']).toBe(dumpOf(ids).length);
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

test('a repair that was interrupted between the index and the dump is repeated', async () => {
  await backup([1, 2, 1], reuse(1));
  const interrupted: StorageFiles['write'] = async (key, data) => {
    await files.write(key, data);
    if (key.endsWith('metadata.json')) throw new Error('killed');
  };
  await expect(repair({ ...files, write: interrupted })).rejects.toThrow('killed');
  await repair();
  await expectDump([2]);
});

test('the checksum has the check value of CRC-64/XZ', () => {
  expect(checksums(Buffer.from('123456789')).crc.toUnsigned().toString(16)).toBe('995dc9bbdf1939fa');
});

test.each(['', '.s2', '.snappy', '.lz4', '.gz', '.zst'])(
  'a file with the suffix "%s" is read back',
  async (suffix) => {
    const documents = [...Array(300).keys(), 200_000].map((n) => ({
      bytes: bson([
        {
          noise: createHash('shake128', { outputLength: n }).update(`${n}`).digest(),
          run: 'x'.repeat(5 * n),
        },
      ]),
    }));
    await files.write('file', compressed(Readable.from(documents), suffix));
    const read = Buffer.concat(await Readable.from(documentsOf(files, 'file', suffix)).toArray());
    expect(read.equals(Buffer.concat(documents.map(({ bytes }) => bytes)))).toBe(true);
    expect((await files.size('file')) < read.length / 3).toBe(suffix !== '');
  },
);
