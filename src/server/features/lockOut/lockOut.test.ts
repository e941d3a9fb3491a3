import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  type Answer,
  type ApiRig,
  app,
  makeApi,
  ORDERS,
  orders,
  type Sent,
} from '../../../../test/support/server/rig.ts';
import type { Access, LockOut } from '../../../api/lockOut.ts';
import { BelayError } from '../../../base/error.ts';
import { MINUTE } from '../../../base/units.ts';
import { FEATURES } from '../../../protocol/features.ts';
import type { MonitorQuery } from '../../../protocol/monitor.ts';
import { listRevocations } from '../../../security/revocations.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const INTRUDER = { user: 'intruder', db: 'admin', roles: [], administrative: true, disabled: false };
let api: ApiRig;
let asked: (MonitorQuery & { readonly host: string })[];
let silent: Set<string>;

beforeEach(async () => {
  api = await makeApi();
  [asked, silent] = [[], new Set()];
  const monitor = async (host: string, query: MonitorQuery): Promise<unknown> => {
    if (silent.has(host)) throw new BelayError('NoAnswer', 'the agent is silent');
    if (query.kind === 'users') return { users: [INTRUDER, { ...INTRUDER, user: 'app' }], omitted: 0 };
    asked.push({ ...query, host });
    return query.kind === 'logOut' ? query.users.map(({ user, db }) => ({ user, db, userId: 'new' })) : {};
  };
  Object.assign(api.deps.agents, { monitor });
  await api.call('POST', `${NAMESPACE}/mongodb`, { body: orders() });
  await api.call('POST', `${NAMESPACE}/mongodbusers`, { body: app() });
  await api.clock.advance(2 * MINUTE);
  for (const { hostName: host, serviceId } of (await api.call('GET', ORDERS)).body.status.members)
    api.fleet.addFacts({ host, serviceId }, { features: FEATURES });
});
afterEach(() => api.close());

const post = (path: string, body: unknown, sent: Sent = {}): Promise<Answer> =>
  api.call('POST', `/api/v1/${path}`, { body, ...sent });
const lockOut = async (body: object, query = ''): Promise<LockOut> => {
  const answer = await post(`lock-outs${query}`, body);
  expect(answer.status, answer.text).toBe(200);
  return answer.body;
};
const newToken = async (name: string, sent: Sent = {}, fields = {}): Promise<{ id: string; token: string }> =>
  (await post('tokens', { name, role: 'admin', ...fields }, sent)).body;
const passwordOf = async (user: string, sent: Sent = {}): Promise<string> =>
  (await api.call('POST', `${ORDERS}/connection`, { body: { user }, ...sent })).body.password;
const access = async (sent: Sent = {}): Promise<readonly Access[]> =>
  (await api.call('GET', '/api/v1/access', sent)).body.items;
const kindsOf = (entries: readonly Access[] = []): readonly string[] =>
  entries.map(({ kind }) => kind).sort();

async function signIn(token: string): Promise<Sent> {
  const { headers, body } = await post('session', { token }, { as: null });
  return {
    as: null,
    headers: { cookie: String(headers['set-cookie']).split(';')[0]!, 'x-belay-csrf': body.csrfToken },
  };
}

test.for(['lock-out', 'revoke'])(
  '%s ends the join tokens and sign-ins of a token, and names what else it created',
  async (command) => {
    const { id, token } = await newToken('laptop');
    const session = await signIn(token);
    const joins = [await post('join-tokens', {}, { token }), await post('join-tokens', {}, session)];
    const kept = await post('join-tokens', {});
    await post('sign-in-links', undefined, { token });
    const child = await newToken('child', session);
    await post('api-keys', { description: 'key' }, { token });
    await api.call('POST', `${NAMESPACE}/mongodbusers`, {
      token,
      body: app({ username: 'own' }, { name: 'own' }),
    });

    const before = await access();
    const [plan] = (await lockOut({ tokens: [id] }, '?dryRun=true')).tokens;
    expect(kindsOf(plan?.ended)).toEqual(['join-token', 'join-token', 'session', 'sign-in-link']);
    expect(kindsOf(plan?.created)).toEqual(['api-key', 'token', 'user']);
    expect(await access()).toEqual(before);

    if (command === 'revoke') await api.call('DELETE', `/api/v1/tokens/${id}`);
    else expect((await lockOut({ tokens: [id] })).tokens).toEqual([plan]);
    for (const sent of [{ token }, session])
      expect((await api.call('GET', '/api/v1/whoami', sent)).status).toBe(401);
    for (const { body } of joins)
      await expect(api.tokens.useJoinToken(body.token, 'db9')).rejects.toMatchObject({
        code: 'TokenUnknown',
      });
    await api.tokens.useJoinToken(kept.body.token, 'db9');
    expect((await api.call('GET', '/api/v1/whoami', { token: child.token })).status).toBe(200);
    expect(await listRevocations(api.store)).toMatchObject([{ kind: 'token', name: id }]);
    expect((await lockOut({ tokens: [id] })).tokens).toMatchObject([
      { name: 'laptop', wasRevoked: true, created: plan?.created },
    ]);
  },
);

test('a join token that is created while its creator is revoked does not survive', async () => {
  const { id } = await newToken('laptop');
  await Promise.allSettled([
    api.tokens.createJoinToken({ host: '*', validFor: MINUTE, creator: id }),
    api.tokens.revoke(id),
  ]);
  await expect(api.tokens.createJoinToken({ host: '*', validFor: MINUTE, creator: id })).rejects.toThrow(
    'unknown token',
  );
  expect(await api.tokens.list('join')).toEqual([]);
});

test('the secrets are those that the token or its sessions read or set, and not those of a token with the same name', async () => {
  const [stolen, namesake] = [await newToken('lap\ttop'), await newToken('lap\ttop')];
  const known = await passwordOf('app', await signIn(stolen.token));
  await passwordOf('databaseAdmin', stolen);
  await passwordOf('userAdmin', namesake);
  await passwordOf('backup', await signIn(namesake.token));
  await post(
    'apply',
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, stringData: { a: 'b' } },
    stolen,
  );

  const first = await lockOut({ tokens: [stolen.id] });
  expect(first.tokens[0]?.secrets).toMatchObject([
    { user: 'orders/admin.databaseAdmin', use: 'read' },
    { user: 'orders-app', use: 'read' },
    { secret: 'keys', use: 'set' },
  ]);
  expect([first.users, asked, await passwordOf('app')]).toEqual([[], [], known]);

  const { users } = await lockOut({ tokens: [stolen.id], replaceSecrets: true });
  expect(users).toMatchObject([
    { method: 'Rotate' },
    { id: 'orders-app', method: 'NewPassword', unconfirmed: [] },
  ]);
  const operation = await api.call('GET', `${NAMESPACE}/operations/${users[0]?.operation}`);
  expect(operation.body.spec).toMatchObject({ users: ['databaseAdmin'], endConnections: true });
  const password = await passwordOf('app');
  expect(password).not.toBe(known);
  const ending = asked.filter((query) => query.kind === 'endSessions' && query.users[0]?.user === 'app');
  expect(new Set(ending.map(({ host }) => host)).size).toBe(3);
  expect((await api.call('GET', '/api/v1/audit')).text + api.lines.join()).not.toContain(password);
});

test('a silent host is reported, and another member is asked in place of its primary', async () => {
  const { members } = (await api.call('GET', ORDERS)).body.status;
  const primary = members.find(({ state }: { state: string }) => state === 'PRIMARY');
  silent.add(primary.hostName);
  const { users } = await lockOut({ users: ['intruder'] });
  expect(users).toMatchObject([
    { id: 'orders/admin.intruder', method: 'Disable', unconfirmed: [{ member: primary.name }] },
  ]);
  expect(await listRevocations(api.store)).toMatchObject([{ kind: 'password', name: 'admin.intruder' }]);
});

test('without any answer, the new password is stored, and neither the list nor the lock-out claims more', async () => {
  const known = await passwordOf('app');
  for (const { facts } of api.deps.agents.hosts()) silent.add(facts.name);
  expect((await lockOut({ users: ['app'] })).users[0]?.unconfirmed).toHaveLength(4);
  expect(await passwordOf('app')).not.toBe(known);
  expect((await post('lock-outs', { users: ['intruder'] })).body.code).toBe('NotReady');
  expect((await api.call('GET', '/api/v1/access')).body.unknown).toMatchObject([{ database: 'orders' }]);
});

test('a refused lock-out changes nothing', async () => {
  const { id } = await newToken('laptop');
  const team = await newToken('team', {}, { namespaces: ['shop'] });
  const known = await passwordOf('app');
  const refusals: readonly (readonly [object, Sent, number])[] = [
    [{}, {}, 422],
    [{ users: ['app'], replaceSecrets: true }, {}, 422],
    [{ tokens: [id], users: ['nobody'] }, {}, 404],
    [{ tokens: [id, '0123456789abcdef'], users: ['app'] }, {}, 404],
    [{ users: ['app'] }, { as: 'viewer' }, 403],
    [{ users: ['app'] }, team, 403],
    [{ tokens: [id] }, { as: 'operator' }, 403],
    [{ namespace: 'shop', tokens: [id] }, team, 403],
  ];
  for (const [body, sent, status] of refusals)
    for (const query of ['', '?dryRun=true'])
      expect((await post(`lock-outs${query}`, body, sent)).status, JSON.stringify(body)).toBe(status);
  expect([asked, await passwordOf('app'), await listRevocations(api.store)]).toEqual([[], known, []]);
  expect(await access(team)).toEqual([]);
});

test('the list tells declared users from others, and has no secret', async () => {
  const { token } = await newToken('laptop');
  const items = await access();
  expect(items.filter(({ kind }) => kind === 'user')).toMatchObject([
    { id: 'orders/admin.intruder', origin: 'undeclared' },
    { id: 'orders-app', origin: 'declared' },
  ]);
  expect(items).toContainEqual(expect.objectContaining({ kind: 'token', name: 'laptop', rights: 'admin' }));
  expect(JSON.stringify(items)).not.toContain(token.split('.')[1]);
});

test.for([' ', 'app ', ' app'])('"%s" is no name for a token or a user', async (name) => {
  for (const answer of [
    await post('tokens', { name, role: 'viewer' }),
    await post('apply', app({ username: name }, { name: 'other' })),
  ])
    expect(answer.text).toContain('must not begin or end with a space');
});
