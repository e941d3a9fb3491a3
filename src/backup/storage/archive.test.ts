import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { secret } from '../../base/secret.ts';
import type { PbmStorage } from '../../protocol/pbm.ts';
import { runStorageCommand } from '../stored/run.ts';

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
async function bucket(archived: ReadonlySet<string>): Promise<PbmStorage> {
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
