// @module-tag real-periods
/** Slow queries, unused indexes and current operations on a real replica set. The tests build on each other. */
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { type Db, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { SlowQueryReport, UnusedIndexReport } from '../../../src/protocol/queries.ts';
import { noMongosh } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import {
  completeReport,
  expectNoLiterals,
  expectUsefulAdvice,
  PROFILING,
  queriesOf,
  routeOf,
  runWorkload,
  startEndlessQuery,
  untilCurrentOp,
} from '../../support/slowQueries.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    additionalMongodConfig: PROFILING,
  });
  client = await stack.connect('orders', 'orders-app', { appName: 'shop', retryReads: false });
  shop = client.db('shop');
  await runWorkload(shop);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

async function statusFor(role: string, namespace: string, method: string, route: string): Promise<number> {
  const body = { name: `${role}-${Date.now()}`, role, namespaces: [namespace] };
  const { token } = await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', { body });
  const headers = { authorization: `Bearer ${token}` };
  return (await fetch(stack.server.url + routeOf(db, route), { method, headers })).status;
}

test.skipIf(noMongosh)('ten slow shapes are found, and their suggested indexes work', () =>
  expectUsefulAdvice(db, shop, 1),
);

test('the API lists slow inserts by default, and the CLI only with --all', async () => {
  const hasInserts = ({ queries }: Pick<SlowQueryReport, 'queries'>): boolean =>
    queries.some(({ operation }) => operation === 'insert');
  expect(hasInserts(await completeReport<SlowQueryReport>(db, 'slow-queries?limit=200'))).toBe(true);
  expect(hasInserts(await queriesOf(db))).toBe(false);
});

test('no value of a query reaches the control plane', () => expectNoLiterals(db));

test('viewers read statistics, operators see and kill operations, other namespaces get nothing', async () => {
  for (const [method, route, viewer, operator] of [
    ['GET', 'slow-queries', 200, 200],
    ['GET', 'slow-queries?hours=25', 400, 400],
    ['GET', 'slow-queries?collection=.', 400, 400],
    ['GET', 'unused-indexes', 200, 200],
    ['GET', 'unused-indexes?periodSeconds=0', 400, 400],
    ['GET', 'current-ops', 403, 200],
    ['POST', 'current-ops/orders-0:1:000000/kill', 403, 404],
    ['POST', 'current-ops/17/kill', 403, 400],
  ] as const) {
    expect(await statusFor('viewer', 'default', method, route), route).toBe(viewer);
    expect(await statusFor('operator', 'default', method, route), route).toBe(operator);
    expect(await statusFor('admin', 'other', method, route), route).toBe(403);
  }
});

test("an application's operation is killed and audited, and replication is refused", async () => {
  const { ended } = await startEndlessQuery(client);
  const op = await untilCurrentOp(db, ({ shape }) => shape === '{$where: ?, owner: ?}');
  expect(op).toMatchObject({ namespace: 'shop.jobs', user: 'app@admin', appName: 'shop', internal: false });
  const listed = await stack.run('current-ops', 'orders', '-o', 'wide');
  expect(listed.trimEnd().split('\n').slice(1)).toEqual([expect.stringContaining(op.id)]);
  expect(listed).not.toContain('CANARY');

  let fetcher = op;
  // Each fetch of the oplog is a new operation, and may end before the request arrives.
  await stack.until(async () => {
    fetcher = await untilCurrentOp(
      db,
      ({ namespace, user }) => namespace === 'local.oplog.rs' && user === '__system@local',
    );
    const outcome = await stack.server.api
      .request('POST', routeOf(db, `current-ops/${fetcher.id}/kill`))
      .then(
        () => 'killed',
        ({ code }) => code,
      );
    expect(['Refused', 'NotFound']).toContain(outcome);
    return outcome === 'Refused';
  }, 'a refusal to kill replication');
  const ofOtherProcess = op.id.replace(/\w+$/, '000000');
  expect((await stack.belay(['kill-op', 'orders', ofOtherProcess])).err).toContain('no longer running');

  expect(await stack.run('kill-op', 'orders', op.id)).toMatch(/^killing find on shop.jobs .*\nit has ended/);
  expect(await ended).toBe('Interrupted');
  const audit = (await stack.run('audit', '-o', 'wide')).split('\n');
  expect(audit.find((line) => line.includes(op.id))).toMatch(/killOp.*find on shop\.jobs by app@admin/);
  expect(audit.find((line) => line.includes(fetcher.id))).toContain('denial');
});

test('logs are read by time, as JSON or as readable lines', async () => {
  const since = new Date().toISOString();
  await shop.collection('jobs').findOne({ $where: 'sleep(20) || "inside"' });
  const until = new Date(Date.now() + 1).toISOString();
  await shop.collection('jobs').findOne({ $where: 'sleep(20) || "outside"' });
  const range = ['logs', 'orders', '--since', since, '--until', until];
  const times = (await stack.run(...range))
    .trimEnd()
    .split('\n')
    .map((line) => new Date(JSON.parse(line).t.$date).toISOString());
  expect(times.filter((time) => time < since || time > until)).toEqual([]);
  const pretty = await stack.run(...range, '--pretty');
  expect(pretty).toMatch(
    /Z I COMMAND {2}Slow query [\d.]+ m?s ns=shop\.jobs plan=COLLSCAN examined=1 .*inside/,
  );
  expect(pretty).not.toContain('outside');
  expect(await stack.run('logs', 'orders', '--since', '1h')).toContain('Waiting for connections');
});

test('an index is unused only if no member uses it, and unknown while one is silent', async () => {
  const stock = shop.collection('stock');
  await stock.insertOne({ idle: 1, read: 1 });
  await stock.createIndexes([
    { key: { idle: 1 } },
    { key: { read: 1 } },
    { key: { code: 1 }, unique: true },
    { key: { at: 1 }, expireAfterSeconds: 60 },
  ]);
  await stock.insertOne({ code: 1 }, { writeConcern: { w: 3 } });
  await stock.findOne({ read: 1 }, { readPreference: 'secondary' });
  const ofStock = ({ indexes }: UnusedIndexReport): unknown =>
    indexes.filter(({ namespace }) => namespace === 'shop.stock');
  expect(ofStock(await completeReport(db, 'unused-indexes'))).toEqual([
    {
      namespace: 'shop.stock',
      name: 'idle_1',
      key: '{"idle": 1}',
      usage: 'unknown',
      since: expect.any(String),
      hidden: false,
    },
  ]);
  await setTimeout(1000);
  expect(ofStock(await completeReport(db, 'unused-indexes?periodSeconds=1'))).toContainEqual(
    expect.objectContaining({ usage: 'unused', command: expect.stringContaining('.hideIndex("idle_1")') }),
  );

  const silent = await db.member({ state: 'SECONDARY' });
  const pid = db.pidOf(silent) as number;
  kill(pid, 'SIGSTOP');
  const { unusedIndexes, queries } = await queriesOf(db).finally(() => kill(pid, 'SIGCONT'));
  expect(unusedIndexes.missing.map(({ member }) => member)).toContain(silent.name);
  expect(new Set(unusedIndexes.indexes.map(({ usage, command }) => command ?? usage))).toEqual(
    new Set(['unknown']),
  );
  expect(queries.length).toBeGreaterThan(10);
});

test('each execution counts once across members, a rotation, and restarts of the agent and a member', async () => {
  const member = await db.member({ state: 'SECONDARY' });
  const { connectionString, caPem } = await db.login('orders-app');
  await shop.collection('ticks').insertOne({}, { writeConcern: { w: 3 } });
  const tick = async (): Promise<void> => {
    const credentials = connectionString.slice(0, connectionString.indexOf('@'));
    const direct = new MongoClient(`${credentials}@${member.host}:${member.port}/admin`, {
      directConnection: true,
      tls: true,
      ca: caPem,
    });
    await direct
      .db('shop')
      .collection('ticks')
      .findOne({ $where: 'sleep(20)' })
      .finally(() => direct.close());
  };
  const counted = async (): Promise<unknown> =>
    (await completeReport<SlowQueryReport>(db, 'slow-queries?limit=200')).queries.find(
      ({ namespace, operation }) => namespace === 'shop.ticks' && operation === 'find',
    );
  await shop.collection('ticks').findOne({ $where: 'sleep(20)' });
  await tick();
  expect(await counted()).toMatchObject({ count: 2, members: { length: 2 } });

  const log = (await db.commandOn(member, { getCmdLineOpts: 1 }))['parsed'].systemLog.path;
  const agent = stack.agents.get('local');
  agent?.kill('SIGKILL');
  await once(agent!, 'exit');
  await tick();
  renameSync(log, `${log}.1`);
  kill(db.pidOf(member) as number, 'SIGUSR1');
  await tick();
  await stack.startAgent('local');
  expect(await counted()).toMatchObject({ count: 4 });

  await db.crash(member);
  await db.member({ name: member.name, state: 'SECONDARY' });
  await stack.until(
    () =>
      tick().then(
        () => true,
        () => false,
      ),
    'a read on the restarted member',
  );
  expect(await counted()).toMatchObject({ count: 5 });
});
