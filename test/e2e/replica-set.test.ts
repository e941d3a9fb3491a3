/** The life of a three-member replica set on one host. Each test builds on the one before. */
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { State } from '../../src/mongodb/plan/core/types.ts';
import { systemClock } from '../../src/server/core/clock.ts';
import { openStore } from '../../src/store/open.ts';
import { mongosh, noMongosh, noPymongo, python } from '../support/clients.ts';
import { Database } from '../support/database.ts';
import { killChild, storedOn } from '../support/hosts.ts';
import { MONGODB } from '../support/mongodb.ts';
import { changeAsPlanned } from '../support/plan.ts';
import { Stack } from '../support/stack.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3, version: MONGODB });
});
afterAll(() => stack?.stop());

const replicaSetId = async (): Promise<string> =>
  (await db.replicaSetConfig()).settings['replicaSetId'].toHexString();

test('A4.2 A5.1 A5.2 A7.4 a document becomes a Ready replica set that requires TLS and accepts majority writes', async () => {
  const status = await db.ready();
  expect(status.connectionString).toContain('replicaSet=orders&tls=true');
  expect(status.members?.map((m) => m.health)).toEqual(['healthy', 'healthy', 'healthy']);
  expect(await db.command({ buildInfo: 1 })).toMatchObject({ version: MONGODB });
  await db.underWrites(async () => {
    const plain = stack.connect('orders', 'orders-app', { tls: false, serverSelectionTimeoutMS: 1500 });
    await expect(plain).rejects.toThrow();
  });
  expect(await db.countWrites()).toBeGreaterThan(2);
});

test.skipIf(noMongosh)('B1.3 mongosh logs in, writes and reads over TLS', async () => {
  const script = `const t = db.getSiblingDB("shell").t;
t.insertOne({a: 1}, {writeConcern: {w: "majority"}});
print(t.countDocuments({a: 1}), db.hello().hosts.length)`;
  expect(await mongosh(db, script)).toBe('1 3');
});

test.skipIf(noPymongo)('B1.3 pymongo logs in, writes and reads over TLS', async () => {
  const script = `import sys, pymongo
c = pymongo.MongoClient(sys.argv[1])
t = c.py.get_collection("t", write_concern=pymongo.WriteConcern(w="majority"))
t.insert_one({"_id": 1, "n": 2})
t.update_one({"_id": 1}, {"$inc": {"n": 40}})
print(t.find_one({"_id": 1})["n"], t.count_documents({}), len(c.admin.command("hello")["hosts"]))`;
  expect(await python(db, script)).toBe('42 1 3');
});

test('A9.1 A8.2 S1 S3 a configuration change restarts each member once, the primary last, as planned', () =>
  db.underWrites(async () => {
    const before = stack.mongods();
    const { plan } = await changeAsPlanned(db, {
      additionalMongodConfig: { net: { maxIncomingConnections: 5000 } },
    });
    expect(plan.steps.map((step) => step.verb)).toEqual(['reload', 'reload', 'stepDown', 'reload']);
    expect(plan.steps[0]?.votes).toMatchObject({
      before: { voters: 3, healthyVoters: 3, needed: 2 },
      after: { voters: 3, healthyVoters: 2, needed: 2 },
    });
    expect(stack.mongods().filter((pid) => before.includes(pid))).toEqual([]);
    const options = await db.commandOnEach({ getCmdLineOpts: 1 });
    expect(options.map((o) => o['parsed'].net.maxIncomingConnections)).toEqual([5000, 5000, 5000]);
  }));

test.each(['SECONDARY', 'PRIMARY'])('L1 S6 a killed %s rejoins the same replica set', (state) =>
  db.underWrites(async () => {
    const id = await replicaSetId();
    await db.crash(await db.member({ state }));
    expect(stack.mongods()).toHaveLength(3);
    expect(await replicaSetId()).toBe(id);
  }),
);

test('A2.7 members outlive their agent, and the next agent adopts them', () =>
  db.underWrites(async (writer) => {
    const before = stack.mongods();
    await killChild(stack.agents.get('local'));
    await stack.untilPhase('orders', 'Degraded');
    expect((await db.members()).map((m) => m.health)).toEqual(['unknown', 'unknown', 'unknown']);
    await writer.proceeds();
    await stack.startAgent('local');
    await db.ready();
    expect(stack.mongods()).toEqual(before);
  }));

test('A2.7 S10 members outlive the control plane, and the next one repeats no step', () =>
  db.underWrites(async (writer) => {
    const [before, journal] = [stack.mongods(), await db.journal()];
    await killChild(stack.server.process);
    await writer.proceeds();
    stack.server = await stack.startServer('server');
    // The stored status still says Ready. An operation with nothing to change shows that the new process reconciles.
    await db.operate({ type: 'RaiseFCV' });
    await db.ready();
    expect(stack.mongods()).toEqual(before);
    expect(await db.journal()).toEqual(journal);
  }));

test('A14.2 delete --keep-volumes and apply keep the data, the credentials and the CA', async () => {
  const kept = (): Promise<unknown> =>
    Promise.all([db.login('orders-app'), db.countWrites(), replicaSetId()]);
  const before = await kept();
  await stack.run('delete', 'mongodb', 'orders', '--keep-volumes');
  expect((await db.status()).phase).toBe('Suspended');
  expect(stack.mongods()).toEqual([]);
  await db.change({});
  expect(await kept()).toEqual(before);
});

test('A2.1 A2.2 A2.3 the stored state matches the replica set and the resources on the host', async () => {
  const uid = (await stack.object('mongodb', 'orders'))?.metadata.uid ?? '';
  const config = await db.replicaSetConfig();
  await killChild(stack.server.process);
  const store = await openStore(path.join(stack.dir, 'server', 'belay.db'), { clock: systemClock });
  const state = (await store.loadState(uid))?.value as State;
  await store.close();
  stack.server = await stack.startServer('server');

  expect(state).toMatchObject({
    uid,
    backupPrefix: `default/orders-${uid.slice(0, 8)}`,
    nextMemberIndex: { orders: 3 },
    replicaSets: [{ name: 'orders', stage: 'ready', replicaSetId: await replicaSetId() }],
  });
  expect(state.members.map((m) => [m.index, `${m.address}:${m.port}`])).toEqual(
    config.members.map((m) => [m['_id'], m['host']]),
  );
  expect(state.members.map((m) => m.serviceId).sort()).toEqual(
    storedOn(stack, 'local', 'services').toSorted(),
  );
  expect(state.members.map((m) => m.volumeId).sort()).toEqual(storedOn(stack, 'local', 'volumes').toSorted());
  const { parsed } = await db.command({ getCmdLineOpts: 1 });
  for (const member of state.members)
    expect(member).toMatchObject({
      stage: 'active',
      deployedVersion: MONGODB,
      activated: {
        tlsMode: parsed.net.tls.mode,
        cacheGb: parsed.storage.wiredTiger.engineConfig.cacheSizeGB,
      },
    });
  await stack.untilReady('orders');
});

test('A14.1 A14.3 delete leaves no process, file or secret', async () => {
  const { uid = '' } = (await stack.untilReady('orders')).metadata;
  const refused = await stack.belay(['delete', 'mongodb', 'orders']);
  expect([refused.code, refused.err]).toEqual([2, expect.stringContaining('--yes')]);
  await stack.run('delete', 'mongodb', 'orders', '--yes');
  expect([
    ...stack.mongods(),
    ...storedOn(stack, 'local', 'services'),
    ...storedOn(stack, 'local', 'volumes'),
  ]).toEqual([]);
  await killChild(stack.server.process);
  const store = await openStore(path.join(stack.dir, 'server', 'belay.db'), { clock: systemClock });
  const left = [await store.listSealed(`clusters/${uid}/`), await store.loadState(uid)];
  await store.close();
  expect(left).toEqual([[], null]);
});
