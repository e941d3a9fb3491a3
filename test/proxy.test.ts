/** Outside requests through a proxy. It sends every name to one server on loopback. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { machine } from 'node:os';
import { join } from 'node:path';
import tls from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { storageFailure } from '../src/backup/storage/failure.ts';
import { s3Files } from '../src/backup/storage/s3.ts';
import { secret } from '../src/base/secret.ts';
import { MIB } from '../src/base/units.ts';
import { installArchive } from '../src/install/archive.ts';
import { mongodbInstaller } from '../src/install/mongodb.ts';
import { communitySource } from '../src/install/vendor.ts';
import { proxyFor, tunnelProxyFor } from '../src/net/proxy.ts';
import { VaultClient } from '../src/operator/vault/client.ts';
import type { VaultFault } from '../src/operator/vault/fault.ts';
import type { VaultSettings } from '../src/operator/vault/settings.ts';
import { Api } from '../src/platforms/zerops/api.ts';
import { OidcClient } from '../src/server/auth/oidc.ts';
import { send } from '../src/server/features/notifications/send.ts';
import type { Settings } from '../src/server/features/notifications/settings.ts';
import { systemClock } from '../src/system/clock.ts';
import { scratch } from './support/agent/scratch.ts';
import { checksumLine, releaseArchive, releaseList } from './support/agent/site.ts';
import { notificationOf } from './support/alerts.ts';
import { makeTestCa } from './support/channel/pki.ts';
import { silentLog } from './support/engine/bench.ts';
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
  await behindProxy('list.test', (_, response) =>
    response.end(releaseList(`mongodb-linux-${machine()}-rhel93-8.0.5.tgz`)),
  );
  const site = 'http://list.test';
  const source = communitySource(() => ['rhel9', 'rhel93'], { list: site, archives: site });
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

const text = (size: number): string => 'x'.repeat(size);

function notify(format: Settings['format'], url: string, size: number): Promise<unknown> {
  const target = {
    settings: { format } as Settings,
    url: secret(url),
    routingKey: secret('key'),
    installation: 'i',
  };
  return send(target, notificationOf(size)).then(
    (failure) => failure && Promise.reject(new Error(failure.message)),
  );
}

/** Each sends or receives a body of this size, and gets the CA if it has a setting for that. */
const CONNECTIONS: Readonly<Record<string, (url: string, size: number, caPem: string) => Promise<unknown>>> =
  {
    S3: (url, size, caPem) => {
      const storage = { ...bucket('https', caPem), endpointUrl: url };
      return s3Files(storage, new AbortController().signal)
        .write('segment', Buffer.alloc(size))
        .catch((error) => Promise.reject(new Error(storageFailure(storage, error).message)));
    },
    webhook: (url, size) => notify('generic', url, size),
    Slack: (url, size) => notify('slack', url, size),
    PagerDuty: (url, size) => notify('pagerduty', url, size),
    heartbeat: (url, size) => notify('heartbeat', `${url}/${size}`, 0),
    Vault: (address, size, ca) =>
      new VaultClient({ address, ca: ca || undefined } as VaultSettings, async () => 'jwt', silentLog)
        .request({ method: 'POST', path: 'secret/data/a', body: { data: text(size) } })
        .catch(({ outcome }: VaultFault) => Promise.reject(new Error(outcome.message))),
    OIDC: (url, size) => new OidcClient({ ...OIDC, issuer: `${url}/${size}` }).begin('http://localhost/'),
    // The checksum is compared only after the whole download.
    download: (url, size) =>
      installArchive(new URL(`${url}/${size}`), 'other', {
        version: '1',
        target: join(directory(), 'target'),
        signal: new AbortController().signal,
        progress: () => {},
      }).catch((error: Error) => error.message.includes('checksum mismatch') || Promise.reject(error)),
    Zerops: (url, size) =>
      new Api({
        url,
        token: async () => secret('token'),
        clock: systemClock,
        signal: new AbortController().signal,
        attempts: 1,
      }).upload(url, new Blob([text(size)])),
  };
const HAS_CA_SETTING = ['S3', 'Vault'];
const OIDC = { clientId: 'belay', clientSecret: null, scopes: null, groupsClaim: 'groups', groups: [] };

describe.each(Object.entries(CONNECTIONS))('%s', (kind, connect) => {
  let count = 0;

  /** Each test has a name of its own, because a process keeps the route to each. A path that is a number asks for so many bytes. */
  async function service() {
    const name = `${kind.toLowerCase()}-${++count}.test`;
    const sizes: number[] = [];
    const caPem = await behindProxy(name, async (request, response) => {
      const asked = Number(/^\/(\d+)/.exec(request.url ?? '')?.[1] ?? 0);
      sizes.push(asked + Buffer.concat(await request.toArray()).length);
      const issuer = `https://${name}/${asked}`;
      const answer = {
        issuer,
        authorization_endpoint: issuer,
        auth: { client_token: 't' },
        padding: text(asked),
      };
      response.setHeader('content-type', 'application/json').end(kind === 'S3' ? '' : JSON.stringify(answer));
    });
    return { url: `https://${name}`, caPem, sizes };
  }

  test.each([100, 3 * MIB])('moves %i bytes through the proxy, with a private CA', async (size) => {
    const { url, caPem, sizes } = await service();
    if (HAS_CA_SETTING.includes(kind)) tls.setDefaultCACertificates([]);
    await connect(url, size, caPem);
    expect(Math.max(...sizes)).toBeGreaterThanOrEqual(size);
  });

  test('says where its CA goes', async () => {
    const { url } = await service();
    tls.setDefaultCACertificates([(await makeTestCa()).caPem]);
    await expect(connect(url, 100, '')).rejects.toThrow(/spec\.caBundle|tlsSecretRef|NODE_EXTRA_CA_CERTS/);
  });

  test("names a proxy that refuses it, but not the proxy's password", async () => {
    const { url, caPem } = await service();
    vi.stubEnv('HTTPS_PROXY', process.env['HTTPS_PROXY']?.replace('p%40ss', 'canary'));
    await expect(connect(url, 100, caPem)).rejects.toThrow(/^(?!.*canary).*HTTPS_PROXY/s);
  });
});

test.each([
  ['proxy.test:3128', '', 'http://proxy.test:3128/'],
  ['http://proxy.test', 'mail.test:25', undefined],
  ['socks5://proxy.test', '', undefined],
  ['', '', undefined],
])('SMTP and SSH with ALL_PROXY "%s" and NO_PROXY "%s" use %s', (ALL_PROXY, NO_PROXY, used) => {
  expect(tunnelProxyFor('Mail.test', 25, { ALL_PROXY, NO_PROXY, HTTPS_PROXY: 'other.test' })?.href).toBe(
    used,
  );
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
    const client = new OidcClient({ ...OIDC, issuer });
    const { url, flow } = await client.begin('http://localhost/');
    const query = new URL(url).searchParams;
    expect(query.get('scope')).toBe(scope);
    const refusal = new URL(
      `http://localhost/?state=${query.get('state')}&error=invalid_client&error_description=no+such+scope`,
    );
    await expect(client.finish(refusal, flow)).rejects.toThrow('invalid_client: no such scope');
  },
);
