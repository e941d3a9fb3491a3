import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type ApiRig, app, type Json, makeApi, ORDERS, orders } from '../../../../test/support/server/rig.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { type Caller, resolveAccess } from './access.ts';
import { McpInstallation } from './installation.ts';
import { MAX_SESSIONS_PER_TOKEN } from './limits.ts';
import { toolRefusal } from './policy.ts';
import { McpSessions } from './sessions.ts';

const CALLER: Caller = {
  identity: { id: 'a', name: 'a', role: 'operator' },
  namespace: 'default',
  name: 'orders',
  write: false,
};
const PING = { jsonrpc: '2.0', id: 1, method: 'ping' } as const;

let api: ApiRig;
beforeAll(async () => {
  api = await makeApi();
});
afterAll(() => api.close());

async function apply(dataAccess: Json | undefined, spec: Json = {}): Promise<void> {
  expect((await api.call('POST', '/api/v1/apply', { body: orders({ dataAccess, ...spec }) })).status).toBe(
    200,
  );
  await api.clock.advance(10 * SECOND);
}
const database = async () => (await api.call('GET', ORDERS)).body;
const sealed = async () =>
  (await api.deps.secrets.list('clusters/')).filter((name) => name.includes('/data-access/'));

test.each(['admin', 'Config', 'local', '', 'admin.x', 'shop*'])(
  'A16.1 "%s" is neither a scope nor the database of a call',
  async (name) => {
    const { body } = await api.call('POST', '/api/v1/apply', {
      body: orders({ dataAccess: { databases: [name] } }),
    });
    expect(body.errors).toMatchObject([{ path: 'spec.dataAccess.databases[0]' }]);
    expect(toolRefusal({ name: 'find', arguments: { database: name } }, true)).toMatch(/^database /);
  },
);

test('A16.2 grants are replaced and recorded, and disabling deletes the secrets', async () => {
  await apply({ databases: ['shop', 'crm'], readWrite: true });
  expect(await sealed()).toHaveLength(2);
  await apply({ databases: ['crm', 'crm'] });
  expect((await database()).status.dataAccess).toEqual({
    server: 'mongodb-mcp-server',
    users: [{ username: 'belayMcpRead', roles: [{ role: 'read', db: 'crm' }] }],
  });
  expect(await sealed()).toHaveLength(1);
  await apply(undefined);
  expect(await sealed()).toEqual([]);
  expect((await database()).status.dataAccess).toBeUndefined();
  const plan = await api.call('POST', '/api/v1/apply?dryRun=plan', { body: orders({ dataAccess: {} }) });
  expect(plan.body.converges).toBe(true);
  expect(plan.text).toContain('belayMcpRead');
  expect(
    (await api.call('POST', '/api/v1/apply', { body: app({ username: 'belayMcpRead' }) })).text,
  ).toContain('reserved');
});

test('A16.3 rotation replaces the secret and the fingerprint, and keeps the config version', async () => {
  await apply({});
  const version = async () =>
    ((await api.store.loadState((await database()).metadata.uid))!.value as State).configVersion;
  const [before, access] = [await version(), await resolveAccess(api.deps, CALLER)];
  const spec = { type: 'RotateUsers', users: ['belayMcpRead'], mongodbResourceRef: { name: 'orders' } };
  await api.call('POST', '/api/v1/namespaces/default/operations', { body: { spec } });
  await api.clock.advance(10 * SECOND);
  expect((await database()).status.operations).toMatchObject([{ state: 'Succeeded' }]);
  expect((await resolveAccess(api.deps, CALLER)).fingerprint).not.toBe(access.fingerprint);
  expect(await sealed()).toHaveLength(1);
  expect(await version()).toBe(before);
});

test('a narrower scope closes the endpoint until the database has confirmed it', async () => {
  await apply({});
  await apply({ databases: ['shop'] }, { paused: true });
  await expect(resolveAccess(api.deps, CALLER)).rejects.toMatchObject({ code: 'NotReady' });
});

test('a viewer reads only when the database allows it, and never writes', async () => {
  const send = async (path: string, as: 'viewer' | null) =>
    (await api.call('POST', ORDERS + path, { as, body: PING })).body;
  await apply({ readWrite: true });
  expect((await send('/mcp', null)).status).toBe(401);
  expect((await send('/mcp', 'viewer')).status).toBe(403);
  await apply({ readWrite: true, readRole: 'viewer' });
  expect((await send('/mcp', 'viewer')).fix).toBe('send initialize first');
  expect((await send('/mcp/read-write', 'viewer')).status).toBe(403);
});

test('a session belongs to one token and endpoint, and a token at its limit loses its own oldest', async () => {
  await apply({ readWrite: true });
  const sessions = new McpSessions(api.deps);
  const other = { ...CALLER, identity: { ...CALLER.identity, id: 'b' } };
  const access = await resolveAccess(api.deps, CALLER);
  const writing = await resolveAccess(api.deps, { ...CALLER, write: true });
  const theirs = sessions.create(other, writing, PING);
  const first = sessions.create(CALLER, access, PING);
  expect(() => sessions.find(theirs.id, CALLER, writing)).toThrow('has ended');
  expect(() => sessions.find(theirs.id, other, access)).toThrow('has ended');
  for (let i = 0; i < MAX_SESSIONS_PER_TOKEN; i++) sessions.create(CALLER, access, PING);
  expect(() => sessions.find(first.id, CALLER, access)).toThrow('has ended');
  expect(sessions.find(theirs.id, other, writing)).toBe(theirs);
  await sessions.close();
});

test('a failed installation reports its cause, and is retried after a pause', async () => {
  const install = vi.fn(() => Promise.reject(new Error('no npm on PATH')));
  const installation = new McpInstallation({ install, close: async () => {} }, api.deps);
  for (const wait of [0, 0, MINUTE]) {
    await api.clock.advance(wait);
    await expect(installation.entry()).rejects.toThrow('no npm on PATH');
  }
  expect(install).toHaveBeenCalledTimes(2);
});

test('a DELETE that declares JSON and has no body is answered like one that declares nothing', async () => {
  await apply({});
  const close = (headers = {}) =>
    api.call('DELETE', `${ORDERS}/mcp`, { headers: { 'mcp-session-id': 'ended', ...headers } });
  const { status, text } = await close({ 'content-type': 'application/json' });
  expect([status, text]).toEqual([(await close()).status, expect.stringMatching(/session/i)]);
});
