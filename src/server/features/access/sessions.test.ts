import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { freePort } from '../../../../test/support/engine/freePort.ts';
import { startOidcProvider } from '../../../../test/support/oidc.ts';
import { host, makeApi } from '../../../../test/support/server/rig.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import { type SignInFlags, signInOf } from '../../../cli/features/daemons/serverOptions.ts';
import { makeLog } from '../../../security/log.ts';
import type { SignInOptions } from '../../deps.ts';
import { contentSecurityPolicy } from '../../http/securityHeaders.ts';
import { type ServerOptions, startServer } from '../../start.ts';

const SESSION = '/api/v1/session';
const SLOW = { timeout: 120_000 };
const OIDC: SignInFlags = {
  listen: '127.0.0.1:0',
  oidcClientId: 'belay',
  oidcGroup: ['cn=shop,ou=teams=operator:shop,stage', 'staff=viewer', 'staff=viewer:shop', 'dba=admin'],
};

async function rig(options: SignInOptions = {}) {
  const api = await makeApi(() => ({ signIn: options }));
  onTestFinished(api.close);
  const signIn = async (token: string, headers = {}) => {
    const answer = await api.call('POST', SESSION, { as: null, body: { token }, headers });
    const cookie = String(answer.headers['set-cookie']).replace(/;.*/, '');
    return { ...answer, sent: { as: null, headers: { cookie, 'x-belay-csrf': answer.body.csrfToken } } };
  };
  const newLink = async (token: string): Promise<string> =>
    (await api.call('POST', '/api/v1/sign-in-links', { token })).body.path.split('=')[1];
  return { ...api, signIn, newLink };
}

test('a session has the rights of its token, needs the CSRF token for changes, and ends at sign-out', async () => {
  const { call, signIn, token } = await rig({ consoleUrl: 'https://belay.example.com' });
  const { sent, headers, body } = await signIn(token.operator);
  expect(String(headers['set-cookie'])).toMatch(
    /^__Host-belay_session=.*; Path=\/; HttpOnly; Secure; SameSite=Strict$/,
  );
  expect(headers).toMatchObject({
    'content-security-policy': contentSecurityPolicy(),
    'strict-transport-security': 'max-age=31536000',
  });
  expect(contentSecurityPolicy('abc')).toContain("script-src 'self'; style-src 'self' 'nonce-abc';");
  expect(body.identity).toMatchObject({ name: 'the operator', grants: { '*': 'operator' } });
  const { cookie } = sent.headers;
  const put = async (given: Record<string, string>) =>
    (await call('PUT', '/api/v1/hosts/db9', { as: null, body: host(), headers: given })).status;
  expect(await put({ cookie })).toBe(403);
  expect(await put({ ...(await signIn(token.admin)).sent.headers, cookie })).toBe(403);
  expect(await put({ ...sent.headers, 'sec-fetch-site': 'same-site' })).toBe(403);
  expect(await put({ authorization: `Bearer ${cookie.split('=')[1]}` })).toBe(401);
  expect(await put(sent.headers)).toBe(201);
  expect((await signIn(token.admin, { 'sec-fetch-site': 'cross-site' })).status).toBe(403);
  expect((await call('POST', '/api/v1/sign-in-links', sent)).status).toBe(403);
  expect((await call('DELETE', SESSION, sent)).status).toBe(204);
  expect(await put(sent.headers)).toBe(401);
  expect((await call('GET', SESSION, sent)).body).toEqual({
    identity: null,
    csrfToken: null,
    expiresAt: null,
    oidcUrl: null,
  });
});

test('a link works once, keeps the scope of its token, and ends with it', async () => {
  const { call, signIn, newLink } = await rig();
  const { id, token } = (
    await call('POST', '/api/v1/tokens', { body: { name: 'team', role: 'viewer', namespaces: ['shop'] } })
  ).body;
  const [link, unused] = [await newLink(token), await newLink(token)];
  const session = await signIn(link);
  expect(session.body.identity.grants).toEqual({ shop: 'viewer' });
  expect((await signIn(link)).body.code).toBe('TokenUsed');
  await call('DELETE', `/api/v1/tokens/${id}`);
  expect((await call('GET', '/api/v1/mongodb', session.sent)).status).toBe(401);
  expect((await signIn(unused)).body.code).toBe('TokenUnknown');
});

test('links and sessions expire, at the latest with their token, and are then removed', SLOW, async () => {
  const { call, signIn, newLink, token, tokens, clock, control } = await rig();
  await control.close();
  const brief = await tokens.createApiToken({ name: 'brief', role: 'admin', validFor: MINUTE });
  const sessions = [await signIn(brief.token.reveal()), await signIn(token.admin)];
  const statuses = () =>
    Promise.all(sessions.map(async ({ sent }) => (await call('GET', '/api/v1/whoami', sent)).status));
  const link = await newLink(token.admin);
  await clock.advance(15 * MINUTE);
  expect((await signIn(link)).body.code).toBe('TokenExpired');
  expect(await statuses()).toEqual([401, 200]);
  await clock.advance(12 * HOUR);
  expect(await statuses()).toEqual([401, 401]);
  await signIn(token.viewer);
  expect((await call('GET', '/api/v1/tokens?sessions=true')).body.items).toMatchObject([
    { name: 'the viewer' },
  ]);
});

test.each([
  [undefined, 429],
  [['127.0.0.1'], 200],
])('sign-in is limited per client address (trusted proxies: %s)', async (trustedProxies, other) => {
  const { call, signIn, token } = await rig({ trustedProxies });
  const from = { 'x-forwarded-for': '192.0.2.1' };
  for (let i = 0; i < 20; i++) expect((await signIn('wrong', from)).status).toBe(401);
  expect(await signIn(token.admin, from)).toMatchObject({
    status: 429,
    headers: { 'retry-after': expect.anything() },
  });
  expect((await signIn(token.admin, { 'x-forwarded-for': '192.0.2.2' })).status).toBe(other);
  expect((await call('GET', '/api/v1/whoami', { headers: from })).status).toBe(200);
});

/** Keeps cookies, and follows one redirect at a time. */
class Browser {
  readonly #cookies = new Map<string, string>();

  async get(url: string): Promise<Response> {
    const response = await fetch(url, {
      redirect: 'manual',
      headers: { cookie: [...this.#cookies.values()].join('; ') },
    });
    for (const line of response.headers.getSetCookie())
      this.#cookies.set(line.replace(/=.*/, ''), line.replace(/;.*/, ''));
    return response;
  }

  async next(url: string): Promise<string> {
    const response = await this.get(url);
    expect(response.status, await response.text()).toBe(303);
    return new URL(response.headers.get('location') ?? '', url).href;
  }

  /** Signs in at the provider and returns the callback URL. */
  async authorize(server: string, user: string): Promise<string> {
    const form = await this.next(await this.next(`${server}${SESSION}/oidc`));
    return this.next(await this.next(`${form}?user=${user}`));
  }
}

async function twoControlPlanes(groupsInIdToken: boolean) {
  const { path, remove } = scratch();
  onTestFinished(remove);
  const port = await freePort();
  const consoleUrl = `http://127.0.0.1:${port}`;
  const provider = await startOidcProvider(
    consoleUrl,
    { dev: ['cn=shop,ou=teams', 'staff'] },
    groupsInIdToken,
  );
  onTestFinished(provider.close);
  const signIn = signInOf({ ...OIDC, consoleUrl, oidcIssuer: provider.issuer }, { ...provider.env });
  const free = { host: '127.0.0.1', port: 0 };
  const start = async (name: string, more: Partial<ServerOptions>) => {
    const server = await startServer({
      dataDir: join(path, name),
      storeUrl: join(path, 'store.db'),
      listen: free,
      agentListen: free,
      tls: false,
      version: '1',
      log: makeLog({ level: 'silent' }),
      signIn,
      ...more,
    });
    onTestFinished(server.close);
    return server;
  };
  return [
    await start('a', { listen: { ...free, port } }),
    await start('b', { masterKeyFile: join(path, 'a/master.key') }),
  ] as const;
}

test.each([false, true])(
  'OIDC sign-in maps groups, across two control planes (groups in the ID token: %s)',
  SLOW,
  async (inToken) => {
    const [a, b] = await twoControlPlanes(inToken);
    const [dev, guest] = [new Browser(), new Browser()];
    const callback = await dev.authorize(b.url, 'dev');
    await guest.next(`${a.url}${SESSION}/oidc`);
    expect(await guest.next(callback)).toContain('#sign-in-error=SignInFailed');
    expect(await dev.next(`${callback}&session_state=x`)).toBe(`${a.url}/`);
    expect(await dev.next(callback)).toContain('#sign-in-error=SignInFailed');
    const { identity } = JSON.parse(await (await dev.get(b.url + SESSION)).text());
    expect(identity.grants).toEqual({ '*': 'viewer', shop: 'operator', stage: 'operator' });

    expect(await guest.next(await guest.authorize(a.url, 'guest'))).toContain('#sign-in-error=Forbidden');
    expect(
      (await b.controlPlane.store.audit({ limit: 9 })).map(({ type, actor }) => `${type} ${actor}`),
    ).toEqual(['denial oidc:guest', 'denial null', 'sign-in oidc:dev@example.com', 'denial null']);
    expect((await guest.get(`${a.url}/api/v1/mongodb`)).status).toBe(401);

    expect((await dev.get(`${b.url}/api/v1/mongodb`)).status).toBe(200);
    await fetch(`${a.url}/api/v1/tokens/${identity.id}`, {
      method: 'DELETE',
      headers: { authorization: `Bearer ${readFileSync(a.tokenFile, 'utf8').trim()}` },
    });
    expect((await dev.get(`${b.url}/api/v1/mongodb`)).status).toBe(401);
    expect(await b.createSignInLink()).toContain(`${a.url}/#sign-in=belay_link_`);
  },
);

test('a provider that is down is reported, and tokens still sign in', async () => {
  const consoleUrl = 'https://belay.example.com';
  const provider = await startOidcProvider(consoleUrl, {});
  provider.close();
  const { call, signIn, token } = await rig(
    signInOf({ ...OIDC, consoleUrl, oidcIssuer: provider.issuer }, {}),
  );
  expect((await call('GET', `${SESSION}/oidc`)).headers['location']).toBe(
    '/#sign-in-error=ProviderUnavailable',
  );
  expect((await signIn(token.admin)).body.oidcUrl).toBe(`${consoleUrl}${SESSION}/oidc`);
});

test.each<[Partial<SignInFlags>, string]>([
  [{ oidcIssuer: 'http://id.example.com' }, 'must be an https URL'],
  [{ oidcClientId: '' }, 'OIDC needs --oidc-issuer'],
  [{ oidcGroup: ['a=root'] }, 'is not a mapping'],
  [{ oidcGroup: ['a=admin:'] }, 'is not a mapping'],
  [{ oidcGroup: ['a=admin:*'] }, 'is not a mapping'],
  [{ listen: ':7717' }, 'browsers return to'],
  [{ consoleUrl: 'https://example.com/belay' }, 'must not have a path'],
  [{ trustProxy: ['all'] }, 'is not the address'],
])('the flags %j are refused', (flags, message) => {
  expect(() => signInOf({ ...OIDC, oidcIssuer: 'https://id.example.com', ...flags }, {})).toThrow(message);
});
