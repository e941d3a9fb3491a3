// @builds 7.0 8.0
// @module-tag sharding
/** Lock-outs on real servers, judged by the clients that are connected meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { AccessList } from '../../../src/api/lockOut.ts';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB, MONGODB_7 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const WITHIN = 5_000;
const WAIT = { timeout: 120_000, interval: 250 };
const NO_RETRIES = { retryReads: false, retryWrites: false };
type Login = Awaited<ReturnType<Database['login']>>;

/** Later builds check only the undocumented behaviour that every lock-out relies on. */
const IS_LATER_BUILD = MONGODB !== MONGODB_7;

const SHAPES = {
  'replica set': { type: 'ReplicaSet', members: IS_LATER_BUILD ? 1 : 3 },
  'sharded cluster': {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 2,
  },
};

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (failure) => failure.codeName ?? failure.name,
  );
const items = (client: MongoClient) => client.db('shop').collection('items');

describe.each(Object.entries(SHAPES).slice(0, IS_LATER_BUILD ? 1 : undefined))('%s', (_, shape) => {
  const isSharded = 'mongosCount' in shape;
  let stack: Stack;
  let db: Database;
  let servers: readonly MemberStatus[];

  /** The pool keeps its one connection, as that of a client that never needs the password again. */
  async function connect(
    { host, port }: MemberStatus,
    { connectionString, tls, caPem }: Login,
  ): Promise<MongoClient> {
    const client = new MongoClient(`${connectionString.split('@')[0]}@${host}:${port}/admin`, {
      ...NO_RETRIES,
      directConnection: true,
      maxPoolSize: 1,
      ...(tls && { tls, ca: caPem }),
    });
    onTestFinished(() => client.close().catch(() => {}));
    await expect.poll(() => codeOf(items(client).findOne()), WAIT).toBe('ok');
    return client;
  }
  const connectAll = (login: Login): Promise<MongoClient[]> =>
    Promise.all(servers.map((server) => connect(server, login)));
  const readAll = (clients: readonly MongoClient[]): Promise<string[]> =>
    Promise.all(clients.map((client) => codeOf(items(client).findOne())));
  const everywhere = (code: string): string[] => servers.map(() => code);
  const logInAll = (login: Login): Promise<string[]> =>
    Promise.all(servers.map((server) => codeOf(db.commandOn(server, { ping: 1 }, login))));

  async function declare(name: string, spec: Document = {}): Promise<Login> {
    const document = user('shop', name);
    await stack.apply({ ...document, spec: { ...(document['spec'] as Document), ...spec } });
    await stack.untilPhase(`shop-${name}`, 'Ready', 'default', 'mongodbusers');
    return db.login(`shop-${name}`);
  }

  /** Another user reads on every server, writes, and keeps a cursor open, all without retries. */
  async function withoutErrorsForOthers(work: () => Promise<unknown>): Promise<void> {
    const readers = await connectAll(await db.login('shop-app'));
    const writer = await stack.connect('shop', 'shop-app', NO_RETRIES);
    onTestFinished(() => writer.close());
    const cursor = items(writer).find().batchSize(2);
    await cursor.next();
    const results = new Set<string>();
    let isRunning = true;
    const traffic = (async () => {
      for (; isRunning; await sleep(20))
        for (const code of [
          await codeOf(writer.db('shop').collection('log').insertOne({})),
          ...(await readAll(readers)),
        ])
          results.add(code);
    })();
    const pids = stack.mongods();
    await work().finally(() => {
      isRunning = false;
      return traffic;
    });
    expect([...results]).toEqual(['ok']);
    expect(await cursor.toArray()).toHaveLength(199);
    expect(stack.mongods()).toEqual(pids);
  }

  beforeAll(async () => {
    stack = await Stack.start();
    db = await Database.create(stack, 'shop', { ...shape, maintenance: { interruption: 'Allowed' } });
    servers = await db.members(isSharded ? { role: 'router' } : {});
    await db.withClient((client) => items(client).insertMany(Array.from({ length: 200 }, (_, n) => ({ n }))));
  });
  afterAll(() => stack?.stop());

  test('a locked-out client fails within five seconds, with its cursors, queries and transaction, and no other client does', async () => {
    const login = await declare('laptop');
    const [idle, busy] = [await connectAll(login), await connectAll(login)];
    const slow = busy.map((client) =>
      codeOf(items(client).find({ $where: 'sleep(1000) || true' }).toArray()),
    );
    for (const client of idle) await items(client).find().batchSize(2).comment('stolen').next();
    const writer = await stack.connect('shop', 'shop-laptop', NO_RETRIES);
    onTestFinished(() => writer.close().catch(() => {}));
    const session = writer.startSession();
    session.startTransaction();
    await items(writer).updateOne({ n: 0 }, { $set: { isHeld: true } }, { session });
    const stolenCursors = async (): Promise<number> => {
      const pipeline = [
        { $currentOp: { allUsers: true, idleCursors: true, localOps: true } },
        { $match: { type: 'idleCursor', 'cursor.originatingCommand.comment': 'stolen' } },
      ];
      return (await db.commandOnEach({ aggregate: 1, pipeline, cursor: {} })).flatMap(
        ({ cursor }) => cursor.firstBatch,
      ).length;
    };
    expect(await stolenCursors()).toBeGreaterThanOrEqual(servers.length);
    expect(await stack.belay(['lock-out', '--user', 'shop-laptop', '--plan'])).toMatchObject({
      code: 10,
      out: expect.stringContaining('would get a new password'),
    });
    expect(await readAll(idle)).toEqual(everywhere('ok'));

    await withoutErrorsForOthers(async () => {
      const start = Date.now();
      const { users } = await stack.server.api.request<Document>('POST', '/api/v1/lock-outs', {
        body: { users: ['shop-laptop'] },
      });
      expect(users).toMatchObject([{ method: 'NewPassword', unconfirmed: [] }]);
      expect(await readAll(idle)).toEqual(everywhere('Unauthorized'));
      expect(Date.now() - start).toBeLessThan(WITHIN);
      expect(await Promise.all(slow)).not.toContain('ok');
      expect(await stolenCursors()).toBe(0);
      expect(await codeOf(session.commitTransaction())).toBe('Unauthorized');
      await db.withClient((client) =>
        items(client).updateOne({ n: 0 }, { $set: { isFree: true } }, { maxTimeMS: WITHIN }),
      );
      expect(await logInAll(login)).toEqual(everywhere('AuthenticationFailed'));
      expect(await logInAll(await db.login('shop-laptop'))).toEqual(everywhere('ok'));
    });
  });

  test.skipIf(isSharded || IS_LATER_BUILD)(
    'a secondary that does not replicate is named, and logs the user out when it has caught up',
    async () => {
      const login = await declare('late');
      const [secondary, primary] = [
        await db.member({ state: 'SECONDARY' }),
        await db.member({ state: 'PRIMARY' }),
      ];
      const clients = [await connect(primary, login), await connect(secondary, login)];
      const admin = await connect(secondary, await db.login('backup'));
      await admin.db('admin').command({ fsync: 1, lock: true });
      const { code, out } = await stack
        .belay(['lock-out', '--user', 'shop-late'])
        .finally(() => admin.db('admin').command({ fsyncUnlock: 1 }));
      expect([code, [...out.matchAll(/not confirmed by ([\w-]+)/g)].map(([, name]) => name)]).toEqual([
        1,
        expect.arrayContaining([secondary.name]),
      ]);
      expect(out).not.toContain(primary.name);
      await expect.poll(() => readAll(clients), WAIT).toEqual(['Unauthorized', 'Unauthorized']);
      await db.ready();
    },
  );

  test.skipIf(isSharded || IS_LATER_BUILD)(
    'reset-password says that connections remain, and its offer ends them, also while the database is paused',
    async () => {
      const clients = await connectAll(await declare('old'));
      const { err } = await stack.belay(['reset-password', 'shop-old']);
      expect(await readAll(clients)).toEqual(everywhere('ok'));
      const [, offer = ''] = /to end them: belay (.*)/.exec(err) ?? [];
      expect(await stack.run(...offer.split(' '))).toContain('connections ended');
      expect(await readAll(clients)).toEqual(everywhere('Unauthorized'));

      const renewed = await connectAll(await db.login('shop-old'));
      await db.apply({ paused: true });
      onTestFinished(() => db.change({ paused: false }));
      expect(await stack.run('lock-out', '--user', 'old')).toContain(
        'user shop-old has a new password, and its connections have ended',
      );
      expect(await readAll(renewed)).toEqual(everywhere('Unauthorized'));
    },
  );

  test.skipIf(IS_LATER_BUILD)(
    'a new undeclared administrator is listed and reported until it is locked out',
    async () => {
      const admin = await db.login('userAdmin');
      const intruder = { ...admin, connectionString: 'mongodb://intruder:known@' };
      const create = { createUser: 'intruder', pwd: 'known', roles: ['harmless'] };
      const primaries = isSharded
        ? [servers[0]!, await db.member({ role: 'shard', state: 'PRIMARY' })]
        : [await db.member({ state: 'PRIMARY' })];
      for (const primary of primaries) {
        await db.commandOn(primary, { createRole: 'harmless', privileges: [], roles: ['root'] }, admin);
        await db.commandOn(primary, create, admin);
      }
      await db.commandOn(
        primaries[0]!,
        { createUser: 'reader', pwd: 'known', roles: ['read'] },
        admin,
        'shop',
      );
      const documents = [{ _id: 'admin.broken', user: 'broken', db: 'admin', roles: [1, { role: 2 }] }];
      await codeOf(
        db.commandOn(primaries[0]!, { insert: 'system.users', documents }, await db.login('backup')),
      );
      const undeclared = async (): Promise<Document[]> =>
        (await stack.server.api.get<AccessList>('/api/v1/access')).items.filter(
          ({ origin }) => origin === 'undeclared',
        );
      const listed = await undeclared();
      expect(listed.filter(({ administrative }) => administrative).map(({ id }) => id)).toEqual(
        primaries.map(() => 'shop/admin.intruder'),
      );
      expect(listed.filter(({ administrative }) => !administrative)).toMatchObject([
        { id: 'shop/shop.reader', rights: 'read@shop' },
      ]);
      const reported = async (): Promise<number> =>
        ((await db.status()).problems ?? []).filter(({ code }) => code === 'NewAdministrator').length;
      await expect.poll(reported, WAIT).toBe(primaries.length);
      await expect
        .poll(() => stack.run('describe', 'mongodb', 'shop'), WAIT)
        .toMatch(/Undeclared.*admin\.intruder.*shop\.reader/);
      expect((await stack.belay(['get', 'mongodbusers'])).err).toContain('admin.intruder');

      const clients = await connectAll(intruder);
      await withoutErrorsForOthers(() => stack.run('lock-out', '--user', 'intruder'));
      expect(await readAll(clients)).toEqual(everywhere('Unauthorized'));
      for (const primary of primaries)
        expect(await codeOf(db.commandOn(primary, { ping: 1 }, intruder))).toBe('AuthenticationFailed');
      await expect.poll(reported, WAIT).toBe(0);
    },
  );

  test.skipIf(isSharded || IS_LATER_BUILD)(
    'a user whose password Belay cannot replace stays locked out until it has another',
    async () => {
      const setPassword = (password: string): Promise<unknown> =>
        stack.apply({
          apiVersion: 'v1',
          kind: 'Secret',
          metadata: { name: 'shared' },
          stringData: { password },
        });
      await setPassword('first-password');
      const spec = { passwordSecretKeyRef: { name: 'shared' } };
      const [login, twin] = [await declare('one', spec), await declare('two', spec)];
      const clients = await connectAll(login);
      expect(await stack.run('lock-out', '--user', 'shop-one')).toMatch(
        /is disabled.*\n.*shares its password Secret/,
      );
      expect(await readAll(clients)).toEqual(everywhere('Unauthorized'));
      await declare('one', { ...spec, roles: [{ name: 'read', db: 'shop' }] });
      expect(await logInAll(login)).toEqual(everywhere('AuthenticationFailed'));
      expect(await logInAll(twin)).toEqual(everywhere('ok'));
      await setPassword('second-password');
      await expect.poll(async () => logInAll(await db.login('shop-one')), WAIT).toEqual(everywhere('ok'));
    },
  );

  test.skipIf(IS_LATER_BUILD)(
    'rotate users --end-connections logs the system users out, and the agents keep working',
    async () => {
      const clients = await connectAll(await db.login('databaseAdmin'));
      const since = Date.now();
      await withoutErrorsForOthers(async () => {
        expect(await stack.run('rotate', 'users', 'shop', '--end-connections')).toContain(
          'the old connections have ended',
        );
      });
      expect(await readAll(clients)).toEqual(everywhere('Unauthorized'));
      await db.ready();
      await declare('later');
      expect((await stack.belay(['current-ops', 'shop'])).err).not.toContain('refused');
      const { items: events } = await stack.server.api.get<Document>(
        '/api/v1/namespaces/default/mongodb/shop/events',
      );
      const recent = events
        .map(({ spec }: Document) => spec)
        .filter(({ lastTimestamp }: Document) => Date.parse(lastTimestamp) >= since);
      expect(recent.filter(({ type }: Document) => type === 'Warning')).toEqual([]);
    },
  );
});
