/** The S3 client against a server that keeps one file, and fails as each test asks. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { secret } from '../../base/secret.ts';
import { MIB, MINUTE } from '../../base/units.ts';
import { listFiles } from './files.ts';
import { BRIEF, isTemporaryFailure, Requests, SILENCE } from './retries.ts';
import { s3Files } from './s3.ts';

const DATA = randomBytes(MIB);
const FEW_REPEATS = { atFirst: 0, later: MINUTE };

const fail = (response: ServerResponse, status: number, code: string): unknown =>
  response.writeHead(status).end(`<Error><Code>${code}</Code><Message>Refused</Message></Error>`);

/** `handle` gets the number of each request, from 1. */
async function bucket(
  handle: (request: IncomingMessage, response: ServerResponse, count: number) => unknown,
) {
  let count = 0;
  const server = createServer((request, response) => handle(request, response, ++count));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const storage = {
    type: 's3',
    endpointUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    bucket: 'b',
    region: 'r',
    prefix: '',
    forcePathStyle: true,
    credentials: { accessKeyId: secret('id'), secretAccessKey: secret('key') },
  } as const;
  return { storage, files: s3Files(storage, new AbortController().signal), requests: () => count };
}

test("a new client keeps working while the service of the pod's identity is down", async () => {
  let isDown = false;
  const { storage } = await bucket(({ url }, response) => {
    if (url !== '/identity') return response.end('content');
    const keys = { AccessKeyId: 'id', SecretAccessKey: 'key', Token: 'token' };
    const body = JSON.stringify({ ...keys, Expiration: new Date(Date.now() + 60 * MINUTE) });
    return response.writeHead(isDown ? 503 : 200).end(body);
  });
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const name of ['AWS_CONFIG_FILE', 'AWS_SHARED_CREDENTIALS_FILE']) vi.stubEnv(name, '/dev/null');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_CONTAINER_CREDENTIALS_FULL_URI', `${storage.endpointUrl}/identity`);
  const { credentials: _, ...keyless } = { ...storage, region: 'with-identity' };
  const read = async (): Promise<string> =>
    String(await s3Files(keyless, new AbortController().signal).read('file'));
  expect(await read()).toBe('content');
  isDown = true;
  expect(await read()).toBe('content');
});

test('deleting a missing file succeeds although Google answers 404, but a missing bucket fails', async () => {
  const { files } = await bucket((_, response, count) =>
    fail(response, 404, count === 1 ? 'NoSuchKey' : 'NoSuchBucket'),
  );
  await files.remove('gone');
  await expect(files.remove('gone')).rejects.toMatchObject({ name: 'NoSuchBucket' });
});

test.each([
  [503, 'SlowDown', true],
  [429, 'TooManyRequests', true],
  [520, 'Unknown', true],
  [400, 'RequestTimeout', true],
  [403, 'AccessDenied', false],
  [501, 'NotImplemented', false],
  [507, 'XMinioStorageFull', false],
])('an upload that gets %i %s is repeated: %s', async (status, code, isRepeated) => {
  let stored: Buffer | undefined;
  const { files, requests } = await bucket(async (request, response, count) => {
    const body = Buffer.concat(await request.toArray());
    if (count === 1) return fail(response, status, code);
    stored = body;
    return response.end();
  });
  await files.write('file', DATA).catch(() => {});
  expect([requests(), stored?.equals(DATA) ?? false]).toEqual([isRepeated ? 2 : 1, isRepeated]);
});

test('a listing repeats only the page that failed', async () => {
  const page = (key: string, more: string): string =>
    `<ListBucketResult><Contents><Key>${key}</Key><Size>1</Size></Contents>${more}</ListBucketResult>`;
  const { files } = await bucket((request, response, count) => {
    if (count === 2) return request.socket.destroy();
    const isSecond = request.url?.includes('continuation-token');
    return response.end(
      isSecond ? page('b', '') : page('a', '<NextContinuationToken>t</NextContinuationToken>'),
    );
  });
  expect((await listFiles(files, '')).map(({ key }) => key)).toEqual(['a', 'b']);
});

test.each([undefined, { offset: 1000, length: 500_000 }])(
  'a download of %j continues after connections that break, also without data',
  async (range) => {
    const { files } = await bucket(({ headers }, response, count) => {
      const [, first = 0, last] = /(\d+)-(\d*)/.exec(headers.range ?? '') ?? [];
      const rest = DATA.subarray(Number(first), last ? Number(last) + 1 : undefined);
      response.writeHead(206, { etag: '"1"', 'content-range': 'bytes', 'content-length': rest.length });
      if (count > 2) return response.end(rest);
      return response.write(rest.subarray(0, count === 1 ? 100_000 : 0), () => response.destroy());
    });
    const expected = range ? DATA.subarray(range.offset, range.offset + range.length) : DATA;
    expect((await files.read('file', range))?.equals(expected)).toBe(true);
  },
);

test.each([true, false])(
  'after a lost answer, an upload in parts has succeeded if its file is there: %s',
  async (arrives) => {
    let [upload, completions] = ['', 0];
    const { files } = await bucket(async (request, response) => {
      const { method, url = '', headers } = request;
      await request.toArray();
      if (url.includes('uploads')) {
        upload = String(headers['x-amz-meta-belay-upload']);
        return response.end(
          '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>',
        );
      }
      if (method !== 'POST')
        return response.setHeader('x-amz-meta-belay-upload', arrives ? upload : 'older').end();
      return completions++ === 0 ? response.destroy() : fail(response, 404, 'NoSuchUpload');
    });
    const written = files.write('file', Readable.from([Buffer.alloc(17 * MIB)]));
    expect(
      await written.then(
        () => 'stored',
        ({ name }) => name,
      ),
    ).toBe(arrives ? 'stored' : 'NoSuchUpload');
  },
);

test('a storage that has never answered is given up sooner', async () => {
  const requests = new Requests(new AbortController().signal, FEW_REPEATS);
  const failing = (times: number) => {
    let left = times;
    return async () => (left-- > 0 ? Promise.reject({ code: 'ECONNREFUSED' }) : 'served');
  };
  await expect(requests.repeat(failing(2))).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  await requests.repeat(failing(0));
  expect(await requests.repeat(failing(2))).toBe('served');
});

test('a request is silent only while no bytes move', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const attempts: { signal: AbortSignal; advance: () => void }[] = [];
  new Requests(ended.signal, BRIEF)
    .send((signal, advance) => once(signal, 'abort', void attempts.push({ signal, advance })))
    .catch(() => {});
  for (const _ of [1, 2, 3]) {
    vi.advanceTimersByTime(SILENCE - 1);
    attempts[0]?.advance();
  }
  expect(attempts[0]?.signal.aborted).toBe(false);
  vi.advanceTimersByTime(SILENCE);
  expect(isTemporaryFailure(attempts[0]?.signal.reason)).toBe(true);
});
