/** Trust boundaries, over TLS connections to a control plane on loopback. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { loadOrJoin } from '../src/agent/core/host/identity.ts';
import { runAgent } from '../src/agent/index.ts';
import { Secret } from '../src/base/secret.ts';
import { HOUR } from '../src/base/units.ts';
import { type AgentIdentity, isRejected, joinHost } from '../src/channel/index.ts';
import type { CertificateAuthority } from '../src/security/types.ts';
import { systemClock as clock } from '../src/server/core/clock.ts';
import { type RunningServer, startServer } from '../src/server/start.ts';
import { TestClient } from './support/apiClient.ts';
import { silentLog as log } from './support/engine/bench.ts';

const dataDir = mkdtempSync(path.join(os.tmpdir(), 'belay-trust-'));
let server: RunningServer;
let url: string;

beforeAll(async () => {
  const listen = { host: '127.0.0.1', port: 0 };
  server = await startServer({ dataDir, listen, agentListen: listen, tls: true, version: '0.0.0', log });
  url = server.agentUrls[0] ?? '';
});
afterAll(async () => {
  await server?.close();
  rmSync(dataDir, { recursive: true, force: true });
});

const tokenFor = async (host: string): Promise<Secret<string>> =>
  new Secret((await server.createJoinToken(host, HOUR)).token);

/** The identity that an agent has after starting with this token. */
async function identityOf(name: string, joinToken: Secret<string>): Promise<AgentIdentity> {
  const { signal } = new AbortController();
  const options = { name, joinToken, urls: [url], caFingerprint: server.caFingerprint, clock, log, signal };
  return (
    await loadOrJoin({
      ...options,
      fencesPath: path.join(dataDir, 'fences.json'),
      path: path.join(dataDir, `${name}.json`),
    })
  ).identity;
}

async function memberPem(ca: CertificateAuthority, commonName: string): Promise<string> {
  const subject = { commonName, organization: 'Belay', organizationalUnit: 'uid' };
  return (
    await ca.issue({ ...subject, names: ['127.0.0.1'], usages: ['server', 'client'] })
  ).combinedPem.reveal();
}

const ISSUERS: Readonly<Record<string, () => Promise<CertificateAuthority>>> = {
  'its own CA': async () => {
    await server.controlPlane.databaseCas.ensure('uid');
    return server.controlPlane.databaseCas.read('uid');
  },
  'the control-plane CA': async () => server.controlPlane.ca,
};

test.each(Object.entries(ISSUERS))(
  'a member of a database with %s is not accepted as an agent',
  async (_, issuer) => {
    const agent = await identityOf('orders-0', await tokenFor('orders-0'));
    const pem = await memberPem(await issuer(), 'orders-0');
    expect(await isRejected(url, agent)).toBe(false);
    expect(await isRejected(url, { ...agent, keyPem: pem, certificatePem: pem })).toBe(true);
  },
);

test.each(Object.entries(ISSUERS))(
  'a member of a database with %s is not accepted as the control plane',
  async (_, issuer) => {
    const pem = await memberPem(await issuer(), 'belay');
    const requests: unknown[] = [];
    const mock = createServer({ key: pem, cert: pem }, (request, response) => {
      requests.push(request.url);
      response.end(server.caPem);
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void mock.close());
    await once(mock, 'listening');
    const mockUrl = `https://127.0.0.1:${(mock.address() as AddressInfo).port}`;
    const { caFile, caFingerprint } = server;
    const token = await tokenFor('db1');

    await expect(new TestClient(mockUrl, token, { caFile }).get('/api/v1/whoami')).rejects.toMatchObject({
      code: 'ServerUntrusted',
    });
    await expect(joinHost({ url: mockUrl, token, caFingerprint, hostName: 'db1' })).rejects.toThrow(
      /certificate/,
    );
    await isRejected(mockUrl, await identityOf('db1', token));
    // The CA download is unauthenticated and checked against the fingerprint.
    expect(requests).toEqual(['/agent/v1/ca']);
  },
);

test('the agent of a deleted host joins again with a new token, and its old certificate stays invalid', async () => {
  const usedToken = await tokenFor('db2');
  const old = await identityOf('db2', usedToken);
  await server.controlPlane.store.update(
    { kind: 'Host', namespace: 'default', name: 'db2' },
    { delete: true },
  );
  expect(await identityOf('db2', usedToken)).toEqual(old);
  const rejoined = await identityOf('db2', await tokenFor('db2'));
  expect([await isRejected(url, old), await isRejected(url, rejoined)]).toEqual([true, false]);
});

test('a connected agent is disconnected when another agent joins under its name', async () => {
  const agent = await runAgent({
    dataDir: path.join(dataDir, 'agent'),
    name: 'db3',
    address: 'localhost',
    urls: [url],
    joinToken: await tokenFor('db3'),
    caFingerprint: server.caFingerprint,
    binDir: null,
    labels: {},
    log,
  });
  onTestFinished(() => agent.close());
  const connected = (): boolean | undefined => server.controlPlane.agents.host('db3')?.connected;
  await expect.poll(connected).toBe(true);
  await identityOf('db3', await tokenFor('db3'));
  await expect.poll(connected).toBe(false);
});
