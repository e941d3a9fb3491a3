/** Outside requests through a proxy. It sends every name to one server on loopback. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { s3Files } from '../src/backup/storage/s3.ts';
import { secret } from '../src/base/secret.ts';
import { MIB } from '../src/base/units.ts';
import { mongodbInstaller } from '../src/install/mongodb.ts';
import { communitySource } from '../src/install/vendor.ts';
import { proxyFor } from '../src/net/proxy.ts';
import { Api } from '../src/platforms/zerops/api.ts';
import { OidcClient } from '../src/server/auth/oidc.ts';
import { systemClock } from '../src/system/clock.ts';
import { scratch } from './support/agent/scratch.ts';
import { checksumLine, releaseArchive } from './support/agent/site.ts';
import { makeTestCa } from './support/channel/pki.ts';
import { runStorageCommand } from './support/storageCommands.ts';

async function listen(server: http.Server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** Returns the CA of the name's certificate. */
async function behindProxy(name: string, handle: http.RequestListener) {
  const ca = await makeTestCa();
  const { keyPem: key, certificatePem: cert } = await ca.issue(name, [name]);
  const port = await listen(https.createServer({ key, cert }, handle));
  const proxy = http.createServer(handle).on('connect', ({ headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:p@ss')}`)
      return void socket.end('HTTP/1.1 407 Denied\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    const server = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket
      .on('error', () => server.destroy())
      .pipe(server)
      .pipe(socket);
  });
  const url = `http://me:p%40ss@127.0.0.1:${await listen(proxy)}`;
  for (const variable of ['HTTP_PROXY', 'HTTPS_PROXY']) vi.stubEnv(variable, url);
  vi.stubEnv('NO_PROXY', 'localhost');
  const trusted = tls.getCACertificates();
  tls.setDefaultCACertificates([ca.caPem]);
  onTestFinished(() => tls.setDefaultCACertificates(trusted));
  return ca.caPem;
}

const bucket = (scheme: string, caPem: string) =>
  ({
    type: 's3',
    endpointUrl: `${scheme}://s3.test`,
    bucket: 'backups',
    region: 'r',
    prefix: '',
    forcePathStyle: true,
    caPem,
    credentials: { accessKeyId: secret('key-id'), secretAccessKey: secret('secret-key') },
  }) as const;

function directory() {
  const { path, remove } = scratch();
  onTestFinished(remove);
  return path;
}

test.each([
  ['https://a.test', '', true],
  ['http://a.test', '', false],
  ['https://127.0.0.9', '', false],
  ['https://[::1]', '', false],
  ['https://a.test', '*', false],
  ['https://s3.a.test', 'x, A.test', false],
  ['https://aa.test', 'a.test', true],
  ['https://a.test', '.a.test', true],
  ['https://s3.a.test', '*.a.test:443', false],
  ['https://a.test:9000', 'a.test:443', true],
  ['https://192.0.2.7', '192.0.2.0/24', false],
  ['https://192.0.2.7', '192.0.2.0/99,192.0.2.8', true],
  ['https://[2001:db8::1]', '2001:db8::/32', false],
])('%s with no_proxy "%s" uses https_proxy: %s', (url, no_proxy, used) => {
  expect(proxyFor(new URL(url), { https_proxy: 'proxy.test:3128', no_proxy })).toBe(
    used ? 'http://proxy.test:3128/' : null,
  );
});

test('an unusable proxy is reported without its password', () => {
  expect(() => proxyFor(new URL('https://a.test'), { HTTPS_PROXY: 'ftp://me:canary@proxy.test' })).toThrow(
    /^HTTPS_PROXY (?!.*canary)/,
  );
});

test.each(['http', 'https'])('an %s mirror', async (scheme) => {
  const archive = await releaseArchive(() => 'echo db version v8.0.5');
  await behindProxy('mirror.test', ({ url }, response) =>
    response.end(url?.endsWith('SUMS') ? checksumLine('mongodb-8.0.5.tgz', archive) : archive),
  );
  const cache = directory();
  const installer = mongodbInstaller(
    { installSources: 'mirror', installMirror: `${scheme}://mirror.test` },
    { BELAY_INSTALL_DIR: cache },
  );
  expect(await installer.install('8.0.5')).toBe(join(cache, '8.0.5'));
});

test("MongoDB's release list", async () => {
  const downloads = [
    { edition: 'targeted', target: 'rhel93', arch: process.arch, archive: { url: 'x.tgz' } },
  ];
  await behindProxy('list.test', (_, response) =>
    response.end(JSON.stringify({ versions: [{ version: '8.0.5', downloads }] })),
  );
  const source = communitySource(() => ['rhel9', 'rhel93'], {
    cachePath: join(directory(), 'list'),
    versionListUrl: 'http://list.test/full.json',
  });
  expect(await source.versions(new AbortController().signal)).toEqual(['8.0.5']);
});

test.each(['http', 'https'])(
  'the check of an %s bucket with Object Lock, which requires checksums',
  async (scheme) => {
    let stored = Buffer.alloc(0);
    const caPem = await behindProxy('s3.test', async (request, response) => {
      if (request.method === 'GET')
        return response.end(request.url?.includes('list-type') ? '<ListBucketResult/>' : stored);
      stored = Buffer.concat(await request.toArray());
      const valid =
        request.method !== 'PUT' ||
        request.headers['content-md5'] === createHash('md5').update(stored).digest('base64');
      return response.writeHead(valid ? 200 : 400).end();
    });
    tls.setDefaultCACertificates([]);
    const storage = bucket(scheme, caPem);
    expect(await runStorageCommand({ kind: 'check', storage }, 60_000)).toEqual({ ok: true, found: [] });
  },
);

test.each(['http', 'https'])(
  'a large upload to an %s bucket uses the proxy and the private CA',
  async (scheme) => {
    let receivedBytes = 0;
    const caPem = await behindProxy('s3.test', async (request, response) => {
      receivedBytes = Buffer.concat(await request.toArray()).length;
      response.end();
    });
    tls.setDefaultCACertificates([]);
    const files = s3Files(bucket(scheme, caPem), new AbortController().signal);
    await files.write('segment', Buffer.alloc(3 * MIB));
    expect(receivedBytes).toBe(3 * MIB);
  },
);

test('an upload to Zerops', async () => {
  let received = '';
  await behindProxy('zerops.test', async (request, response) => {
    received = String(await request.toArray());
    response.end();
  });
  const url = 'https://zerops.test';
  const api = new Api({
    url,
    token: async () => secret('token'),
    clock: systemClock,
    signal: new AbortController().signal,
    attempts: 1,
  });
  await api.upload(url, new Blob(['agent']));
  expect(received).toBe('agent');
});

test.each([
  ['plain.test', ['openid', 'email', 'profile'], 'openid email'],
  ['groups.test', ['openid', 'email', 'groups'], 'openid email groups'],
  ['unlisted.test', undefined, 'openid email groups'],
])(
  'OIDC asks %s only for scopes that it supports, and shows its errors',
  async (name, scopes_supported, scope) => {
    const issuer = `https://${name}`;
    await behindProxy(name, (_, response) =>
      response
        .setHeader('content-type', 'application/json')
        .end(JSON.stringify({ issuer, authorization_endpoint: issuer, scopes_supported })),
    );
    const client = new OidcClient({
      issuer,
      clientId: 'belay',
      clientSecret: null,
      scopes: null,
      groupsClaim: 'groups',
      groups: [],
    });
    const { url, flow } = await client.begin('http://localhost/');
    const query = new URL(url).searchParams;
    expect(query.get('scope')).toBe(scope);
    const refusal = new URL(
      `http://localhost/?state=${query.get('state')}&error=invalid_client&error_description=no+such+scope`,
    );
    await expect(client.finish(refusal, flow)).rejects.toThrow('invalid_client: no such scope');
  },
);
