/** An admin of the namespace `shop` against the objects of the namespace `bank`. */
import { subscribe } from 'node:diagnostics_channel';
import type { FastifyInstance } from 'fastify';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML } from '../../../test/support/cli/rig.ts';
import { MaintenanceClient } from '../../../test/support/grpc/client.ts';
import { type ApiRig, app, host, type Json, orders } from '../../../test/support/server/rig.ts';
import { HOUR, SECOND } from '../../base/units.ts';
import { KINDS } from '../../model/index.ts';
import { serveMaintenance } from '../grpc/server.ts';
import { scopeOf } from '../http/authorize.ts';
import { apiRoutes } from '../routes.ts';

/** Routes that are neither reads nor confined by their path. Each needs a test of its own, here or beside its handler. */
const CHECKED_BY_HANDLER = ['apply', 'createSignInLink', 'lockOut', 'signIn', 'signOut'];
/** Routes that take a project's agent key. They ignore tokens and sessions. */
const AGENT_KEY_ROUTES = ['/agents/api/belay/v1/register'];
const FOREIGN = /bank|ledger/;
const SLOW = { timeout: 120_000 };
const SHOP = '/api/v1/namespaces/shop';
const LEDGER = { name: 'ledger', namespace: 'bank' };
const IN_SHOP = { namespace: 'shop' };

/** Every route of the app, including those registered outside the route table. */
const registered: { method: string; url: string }[] = [];
subscribe('fastify.initialization', (message) => {
  (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
    registered.push(...[method].flat().map((one) => ({ method: one, url })));
  });
});

let cli: CliRig;
let api: ApiRig;
let token: string;

const document = (kind: string, spec: Json, metadata: Json = { name: 'x', ...IN_SHOP }): Json => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata,
  spec,
});
const secret = (metadata: Json): Json => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata,
  stringData: { password: 'a-password' },
});
const newToken = async (role: string, namespaces = ['shop']) =>
  (await api.call('POST', '/api/v1/tokens', { body: { name: 'team', role, namespaces } })).body;
const apply = (body: unknown, as = token, query = '') =>
  api.call('POST', `/api/v1/apply${query}`, { body, token: as });
const storeVersion = async (): Promise<string> => (await api.store.list({ kind: 'Host' })).resourceVersion;

beforeAll(async () => {
  cli = await makeCli();
  api = cli.api;
  for (const body of [
    host('db1'),
    orders({}, LEDGER),
    app({ mongodbResourceRef: LEDGER }, LEDGER),
    secret(LEDGER),
    orders({}, IN_SHOP),
  ])
    expect((await apply(body, api.token.admin)).status).toBe(200);
  await api.clock.advance(10 * SECOND);
  token = (
    await cli.belay(['token', 'create', 'team', '--role', 'admin', '--namespaces', 'shop'])
  ).out.trim();
}, SLOW.timeout);
afterAll(() => cli.close());

test('no route reads or changes another namespace, with a token or a session', SLOW, async () => {
  const table = new Map(
    apiRoutes(api.deps, () => '').map((route) => [
      `${route.method} ${route.path.replace(/\{(\w+)\}/g, ':$1')}`,
      route,
    ]),
  );
  expect(registered.length).toBeGreaterThan(table.size);
  const session = await api.call('POST', '/api/v1/session', { body: { token } });
  const cookie = String(session.headers['set-cookie']).replace(/;.*/, '');
  const before = await storeVersion();
  for (const sent of [{ token }, { as: null, headers: { cookie, 'x-belay-csrf': session.body.csrfToken } }])
    for (const { method, url } of registered) {
      const route = table.get(`${method.replace('HEAD', 'GET')} ${url}`);
      if (CHECKED_BY_HANDLER.includes(route?.id ?? '') || AGENT_KEY_ROUTES.includes(url)) continue;
      const { status, text } = await api.call(
        method,
        url.replace(':ns', 'bank').replace(/:\w+/g, 'ledger'),
        sent,
      );
      const title = `${method} ${url}`;
      const open = route === undefined || route.role === 'anyone' || scopeOf(route) === 'handler';
      if (!open || url.includes(':ns')) expect.soft(status, title).toBe(403);
      else if (!/GET|HEAD/.test(method)) expect.soft([401, 403], title).toContain(status);
      else if (status < 400) expect.soft(text, title).not.toMatch(FOREIGN);
      // A route that needs more input to answer must get it here, or it is not tested.
      else expect.soft([401, 403, 404], title).toContain(status);
    }
  expect(await storeVersion()).toBe(before);
});

test(
  'the path of the own namespace reaches neither cluster-scoped kinds nor foreign objects',
  SLOW,
  async () => {
    const shared = KINDS.filter(({ scope }) => scope === 'cluster').map(({ plural }) => plural);
    // These connect to addresses that the caller names, so they need a role for the whole installation.
    shared.push('discoveries', 'inspections');
    for (const { method, path } of apiRoutes(api.deps, () => '').filter((route) =>
      route.path.includes('{ns}'),
    )) {
      const url = path.replace('{ns}', 'shop').replace(/\{\w+\}/g, 'ledger');
      const { status, text } = await api.call(method, url, { token });
      expect.soft(status === 403, `${method} ${url}`).toBe(shared.includes(path.split('/')[5] ?? ''));
      expect.soft(text, `${method} ${url}`).not.toContain('bank');
    }
    for (const namespace of ['', '*', 'constructor', '__proto__', 'shop%2F..%2Fbank', 'SHOP'])
      expect((await api.call('GET', `/api/v1/namespaces/${namespace}/mongodb`, { token })).status).toBe(403);
  },
);

test('lists across namespaces are filtered before they are paged', async () => {
  const { body } = await api.call('GET', '/api/v1/mongodb?limit=1', { token });
  expect(body.items).toMatchObject([{ metadata: IN_SHOP }]);
  expect(body.metadata.continue).toBeUndefined();
  for (const path of [
    'events',
    'secrets',
    'audit?type=change',
    'mongodb?fieldSelector=metadata.name=ledger',
    'maintenance/nodes?cluster=bank/ledger',
  ]) {
    expect((await api.call('GET', `/api/v1/${path}`)).text, path).toMatch(FOREIGN);
    expect((await api.call('GET', `/api/v1/${path}`, { token })).text, path).not.toMatch(FOREIGN);
  }
  expect((await api.call('GET', '/api/v1/audit?namespace=bank', { token })).status).toBe(403);
});

test.each(
  Object.entries({
    'a foreign database': orders({}, LEDGER),
    'an invalid foreign database': orders({ members: -1 }, LEDGER),
    'a foreign secret': secret(LEDGER),
    'a host': host('db1', {}, IN_SHOP),
    'a maintenance task': document('MaintenanceTask', {}),
    'a user of a foreign database': app({ mongodbResourceRef: LEDGER }, IN_SHOP),
    'the same as mongodb.com/v1': {
      ...app({ mongodbResourceRef: LEDGER }, IN_SHOP),
      apiVersion: 'mongodb.com/v1',
    },
    'a backup of a foreign database': document('Backup', { mongodbResourceRef: LEDGER }),
    'a restore of a foreign backup': document('Restore', {
      mongodbResourceRef: { name: 'orders' },
      backup: 'b',
      backupNamespace: 'bank',
    }),
    'a refresh from a foreign database': document('Restore', {
      mongodbResourceRef: { name: 'orders' },
      from: 'ledger',
      backupNamespace: 'bank',
    }),
    'a clone of a foreign backup': orders(
      { dataSource: { backup: 'b', namespace: 'bank' } },
      { name: 'copy', ...IN_SHOP },
    ),
    'a directory of the hosts': document('BackupStorage', { type: 'Filesystem', path: '/mnt/backups' }),
    'a bucket with the identity of the hosts': document('BackupStorage', { type: 'S3', bucket: 'backups' }),
    'the pods of a project': orders(
      { platform: 'kubernetes', kubernetes: { project: 'p' } },
      { name: 'pods', ...IN_SHOP },
    ),
    'a file of the hosts': orders({ additionalMongodConfig: { auditLog: { path: '/mnt/a' } } }, IN_SHOP),
  }),
)('apply, validate and plan refuse %s', async (_, body) => {
  for (const query of ['', '?dryRun=validate', '?dryRun=plan'])
    expect((await apply(body, token, query)).body.code).toBe('Forbidden');
});

test('a field of a transform refers to no namespace, and --from needs a role in its own', async () => {
  const transform = [{ collection: 'shop.pods', filter: { namespace: 'bank' }, delete: true }];
  const restore = document('Restore', { mongodbResourceRef: { name: 'orders' }, backup: 'b', transform });
  expect((await apply(restore)).body.code).toBe('Invalid');
  const refresh = 'restore create orders -n shop --from ledger --backup-namespace bank --yes';
  for (const target of ['', ' --time 1m'])
    expect((await cli.belay([...(refresh + target).split(' '), '--token', token])).err).toMatch(/role.*bank/);
});

test('an operation, patch or deletion cannot act through a reference to a foreign database', async () => {
  const spec = { type: 'Restart', mongodbResourceRef: LEDGER };
  expect((await api.call('POST', `${SHOP}/operations`, { token, body: { spec } })).status).toBe(403);
  const both = (await newToken('operator', ['shop', 'bank'])).token;
  expect((await apply(app({ username: 'reader', mongodbResourceRef: LEDGER }, IN_SHOP), both)).status).toBe(
    200,
  );
  const user = `${SHOP}/mongodbusers/orders-app`;
  expect(
    (await api.call('PATCH', user, { token, body: { spec: { roles: [{ name: 'root', db: 'admin' }] } } }))
      .status,
  ).toBe(403);
  expect((await api.call('DELETE', user, { token })).status).toBe(403);
  expect((await api.call('DELETE', user, { token: both })).status).toBe(202);
  await api.clock.advance(10 * SECOND);
});

test('a role in one namespace does not raise the role in another', async () => {
  const grants = { '*': 'viewer', shop: 'admin' } as const;
  const link = await api.tokens.createBrowserToken({
    kind: 'session',
    name: 'mixed',
    grants,
    parent: undefined,
    validFor: HOUR,
  });
  const cookie = `belay_session=${link.token.reveal()}`;
  const { csrfToken } = (await api.call('GET', '/api/v1/session', { headers: { cookie } })).body;
  const post = async (url: string, body: unknown) =>
    (await api.call('POST', url, { as: null, body, headers: { cookie, 'x-belay-csrf': csrfToken } })).status;
  expect(await post('/api/v1/apply?dryRun=plan', orders({}, LEDGER))).toBe(200);
  expect(await post('/api/v1/apply', orders({}, LEDGER))).toBe(403);
  expect(await post('/api/v1/tokens', { name: 'a', role: 'admin' })).toBe(403);
  expect(await post(`${SHOP}/mongodb/orders/connection`, { user: 'backup' })).toBe(200);
});

test('the command line works in the own namespace', SLOW, async () => {
  const file = cli.file('orders.yaml', ORDERS_YAML);
  for (const line of [
    `apply -f ${file}`,
    `plan -f ${file}`,
    'get all -A',
    'describe mongodb orders',
    'events -A',
    'connect orders --user backup --print',
    'console',
  ]) {
    const { code, out, err } = await cli.belay([...line.split(' '), '-n', 'shop'], {
      env: { BELAY_TOKEN: token },
    });
    expect.soft(code, `${line}: ${err}`).toBe(0);
    expect.soft(out).not.toContain('ledger');
  }
  expect((await apply(orders({}, IN_SHOP), (await newToken('viewer')).token)).status).toBe(403);
  await expect(api.tokens.verifyApiToken(token)).rejects.toMatchObject({ code: 'Forbidden' });
});

test.each(['mongodb?watch=true', 'mongodb?watch=true&resourceVersion=0', 'events?watch=true'])(
  'the watch %s is filtered, and ends when its token is revoked',
  SLOW,
  async (path) => {
    const viewer = await newToken('viewer');
    const response = await fetch(`${cli.url}/api/v1/${path}`, {
      headers: { authorization: `Bearer ${viewer.token}` },
    });
    expect(response.headers.get('x-content-type-options')).toBe('nosniff');
    let text = '';
    const ended = (async () => {
      for await (const chunk of response.body ?? []) text += Buffer.from(chunk);
    })().catch(() => {});
    await api.clock.advance(10 * SECOND);
    for (const { name, namespace } of [LEDGER, { name: 'orders', ...IN_SHOP }]) {
      await api.store.update({ kind: 'MongoDB', name, namespace }, { labels: { mark: viewer.id } });
      await api.store.recordEvents([
        {
          namespace,
          regarding: { kind: 'MongoDB', name, uid: name },
          type: 'Normal',
          reason: 'Marked',
          message: viewer.id,
          at: api.clock.now(),
        },
      ]);
    }
    await expect.poll(() => text, SLOW).toContain(viewer.id);
    await api.call('DELETE', `/api/v1/tokens/${viewer.id}`);
    await api.clock.advance(10 * SECOND);
    await ended;
    expect(text).not.toMatch(FOREIGN);
  },
);

test('gRPC lists only the own members, refuses tasks, and records denials and changes', SLOW, async () => {
  const endpoint = await serveMaintenance({
    ...api.deps,
    host: '127.0.0.1',
    port: 0,
    topologies: () => [],
    authenticate: async (text) => (await api.tokens.identify(text, 'api')).identity,
  });
  const client = new MaintenanceClient(endpoint.port, token);
  onTestFinished(() => {
    client.close();
    return endpoint.close();
  });
  const { nodes } = (await client.nodes()).result;
  expect(nodes).toHaveLength(3);
  const task: Parameters<typeof client.create>[0] = {
    taskOptions: { taskUid: 't', availabilityMode: 1 },
    actionGroups: [
      {
        actions: [
          {
            action: {
              case: 'lockAction',
              value: {
                scope: { scope: { case: 'nodeId', value: nodes[0]?.nodeId ?? 0 } },
                duration: { seconds: 60n },
              },
            },
          },
        ],
      },
    ],
  };
  const answers = await Promise.all([
    client.create(task),
    client.refresh('t'),
    client.get('t'),
    client.list(''),
    client.complete([]),
    client.drop('t'),
  ]);
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set(['UNAUTHORIZED']));
  client.database = '/bank/ledger';
  expect((await client.nodes()).status).toBe('UNAUTHORIZED');
  client.database = '/shop/orders';
  expect((await client.listDatabases()).result.paths).toEqual(['/shop/orders']);
  client.token = api.token.operator;
  await client.create(task);
  await client.refresh('t');
  await client.drop('t');
  expect(await api.store.audit({ limit: 3 })).toMatchObject([
    { api: 'grpc', type: 'change', action: 'DropMaintenanceTask', target: 'MaintenanceTask/t' },
    { type: 'change', action: 'CreateMaintenanceTask', actor: 'the operator' },
    { type: 'denial', action: 'ListClusterNodes', actor: 'team', address: '127.0.0.1' },
  ]);
});

test.each(['viewer', 'operator'])(
  'a dry run tells a %s nothing about the value of a Secret',
  async (role) => {
    const right = secret({ name: 'chosen', ...IN_SHOP });
    const wrong = { ...right, stringData: { password: 'another' } };
    await apply(right);
    const { token: as } = await newToken(role);
    for (const query of ['?dryRun=validate', '?dryRun=plan']) {
      const answer = await apply(right, as, query);
      expect([answer.status, answer.text]).toEqual([200, (await apply(wrong, as, query)).text]);
    }
    expect((await apply(right, token, '?dryRun=validate')).body.outcome).toBe('unchanged');
  },
);

test('no denial suggests a token for more namespaces', SLOW, async () => {
  const { token: viewer } = await newToken('viewer');
  const invalid = await cli.belay(['apply', '-n', 'shop', '-f', '-', '--token', viewer], {
    stdin: `${ORDERS_YAML}  typo: 1\n`,
  });
  const advice = [invalid.err];
  for (const { method, path } of apiRoutes(api.deps, () => '').filter(({ role }) => role !== 'anyone'))
    for (const namespace of ['shop', 'bank']) {
      const url = path.replace('{ns}', namespace).replace(/\{\w+\}/g, 'x');
      advice.push((await api.call(method, url, { token: viewer })).body?.fix ?? '');
    }
  expect(new Set(advice.flatMap((text) => text.match(/belay token create[^)]*/) ?? []))).toEqual(
    new Set(['operator', 'admin'].map((role) => `belay token create NAME --role ${role} --namespaces shop`)),
  );
});

test('a team sets only harmless server options, and keeps those that an admin has set', async () => {
  const tuned = (additionalMongodConfig: Json) =>
    orders({ additionalMongodConfig }, { name: 'tuned', ...IN_SHOP });
  const file = { setParameter: { opensslDiffieHellmanParameters: '/some/file' } };
  for (const options of [
    file,
    { 'setParameter.unknown': 1 },
    { 'net.proxyPort': 9000 },
    { security: { ldap: { servers: 'a' } } },
  ])
    expect((await apply(tuned(options))).body.code).toBe('Forbidden');
  const shardOverrides = [{ shardIndexes: [0], additionalMongodConfig: file }];
  const counts = { shardCount: 1, mongodsPerShardCount: 3, configServerCount: 3, mongosCount: 1 };
  expect(
    (await apply(document('MongoDB', { type: 'ShardedCluster', ...counts, shardOverrides }))).body.code,
  ).toBe('Forbidden');
  await apply(tuned(file), api.token.admin);
  const more = {
    'setParameter.opensslDiffieHellmanParameters': '/some/file',
    'setParameter.notablescan': true,
  };
  expect((await apply(tuned(more))).body.outcome).toBe('configured');
});
