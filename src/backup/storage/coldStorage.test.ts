import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runStorageCommand } from '../../../test/support/storageCommands.ts';
import { secret } from '../../base/secret.ts';
import type { SnapshotMetadata } from '../../protocol/snapshot.ts';
import type { StorageTarget } from '../../protocol/storage.ts';
import { snapshotFile, writeSnapshotMetadata } from '../snapshots/metadata.ts';
import { listBackups } from '../stored/backups.ts';

const NAME = '1970-01-01T00:00:10Z';
const METADATA = `${NAME}.pbm.json`;
const DUMP = `${NAME}/rs/shop.orders`;
const CHUNK = 'pbmPitr/rs/19700101/19700101000010-1.19700101000020-1.oplog';
const META = {
  name: NAME,
  type: 'logical',
  status: 'done',
  start_ts: 10,
  last_transition_ts: 10,
  last_write_ts: { T: 10, I: 1 },
  replsets: [{ name: 'rs' }],
};
const ARCHIVED = expect.stringContaining('archive storage class');

/** SeaweedFS archives nothing. All objects here have the class GLACIER, and those in `archived` have no restored copy. */
async function bucket(archived: ReadonlySet<string>): Promise<StorageTarget> {
  const server = createServer(({ url = '', method }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://s3');
    const key = decodeURIComponent(pathname.slice('/b/'.length));
    const listed = [METADATA, DUMP, CHUNK]
      .filter((each) => each.startsWith(searchParams.get('prefix') ?? ''))
      .map(
        (each) => `<Contents><Key>${each}</Key><Size>9</Size><StorageClass>GLACIER</StorageClass></Contents>`,
      );
    if (key === '') response.end(`<ListBucketResult>${listed.join('')}</ListBucketResult>`);
    else if (method === 'GET' && archived.has(key))
      response.writeHead(403).end('<Error><Code>InvalidObjectState</Code></Error>');
    else response.end(JSON.stringify(META));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const endpointUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: secret('key-id'), secretAccessKey: secret('key-secret') };
  return { type: 's3', bucket: 'b', region: 'r', prefix: '', forcePathStyle: true, endpointUrl, credentials };
}

test.each([[DUMP], [DUMP, METADATA]])(
  'an archived backup is marked and refused until its objects are restored (%#)',
  async (...keys) => {
    const archived = new Set([...keys, CHUNK]);
    const storage = await bucket(archived);
    const list = () => runStorageCommand({ kind: 'list', storage }, 60_000);
    expect(await list()).toMatchObject({
      found: [
        { backups: [{ name: NAME, problem: ARCHIVED }], ranges: [{ end: 10_000, endReason: ARCHIVED }] },
      ],
    });
    expect(await runStorageCommand({ kind: 'verify', storage, backup: NAME }, 60_000)).toMatchObject({
      message: ARCHIVED,
    });
    archived.clear();
    expect(await list()).toMatchObject({
      found: [{ backups: [expect.not.objectContaining({ problem: ARCHIVED })], ranges: [{ end: 20_000 }] }],
    });
  },
);

test('snapshots are marked, and restic checks nothing, while files of their repository are archived', async () => {
  const [name, id] = ['snapshot-19700101T000010Z-abcdef', 'a'.repeat(64)];
  const metadata: SnapshotMetadata = {
    name,
    id,
    path: '/data',
    replicaSet: 'rs',
    member: 'rs-0',
    mongodbVersion: '7.0.34',
    fcv: '7.0',
    source: { uid: 'u', name: 'rs', type: 'ReplicaSet', fileLayout: {} },
    lastWrite: { seconds: 10, increment: 1, term: 1 },
    startedAt: 0,
    finishedAt: 0,
    lockedMillis: 0,
    addedBytes: 1,
    restoredBytes: 1,
  };
  const packs = Array.from({ length: 1000 }, (_, index) => `restic/data/00/${index}`);
  const keys = [snapshotFile(name), 'restic/config', `restic/snapshots/${id}`, ...packs];
  const stored = new Map<string, Buffer>();
  const [isArchived, check] = [vi.fn(async () => false), vi.fn(async () => ({ problemOf: () => undefined }))];
  const files = {
    list: () => keys.map((key) => ({ key, size: 9, version: '', cold: key.includes('/data/') })),
    read: async (key: string) => stored.get(key) ?? null,
    write: async (key: string, text: string) => stored.set(key, Buffer.from(text)),
    isArchived,
  } as never;
  await writeSnapshotMetadata(files, metadata);
  expect((await listBackups(files, check))[0]?.backups[0]).not.toHaveProperty('problem');
  expect(isArchived).toHaveBeenCalledTimes(8);
  isArchived.mockResolvedValue(true);
  expect(await listBackups(files, check)).toMatchObject([{ backups: [{ problem: ARCHIVED }] }]);
  expect(check).toHaveBeenCalledOnce();
});
