/** One migration into a replica set on three hosts, under a writer and through faults. The tests build on each other. */
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { documentOf } from '../../support/backups.ts';
import { crashControlPlane, killChild, startHost } from '../../support/hosts.ts';
import { isCaughtUp, MigratedDatabase } from '../../support/migration/migrated.ts';
import { expectWritesRefused, OrderWriter, ordersOf } from '../../support/migration/orders.ts';
import { READER, Source, WRITER } from '../../support/migration/source.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { commandOf, kill, LONG, Stack } from '../../support/stack.ts';
import { restoreControlPlane, takeStateBackup } from '../../support/stateRestores.ts';

const PRODUCTS = 4_000;

let stack: Stack;
let source: Source;
let application: MongoClient;
let writer: OrderWriter;
let shop: MigratedDatabase;
let stateBeforeCutover: string;
/** The host whose agent was frozen while it copied. */
let frozenHost: string;

beforeAll(async () => {
  [stack, source] = await Promise.all([
    resticEnvironment().then((env) => Stack.start({ agents: [], env })),
    Source.start(),
  ]);
  await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
  await applyPassword(stack);
  const storage = { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION };
  await stack.apply(documentOf('BackupStorage', 'main', storage));
  application = await source.connect(WRITER, { appName: 'checkout' });
  const products = Array.from({ length: PRODUCTS }, (_, n) => ({ n, text: 'x'.repeat(4_000) }));
  await application.db('shop').collection('products').insertMany(products);
  await application.db('shop').collection('sessions').createIndex({ at: 1 }, { expireAfterSeconds: 3_600 });
  writer = new OrderWriter(application);
}, LONG);

afterAll(async () => {
  void writer?.stop();
  await Promise.all([stack?.stop(), source?.stop()]);
});

const expiresOnEach = async (): Promise<readonly unknown[]> =>
  (await shop.commandOnEach({ getParameter: 1, ttlMonitorEnabled: 1 })).map(
    (reply) => reply['ttlMonitorEnabled'],
  );

async function copyingHost(): Promise<string> {
  const { migration } = await shop.untilStatus('copies', (status) => status.migration?.progress?.doneBytes);
  return (await shop.member({ name: migration!.member! })).hostName!;
}

test(
  'until the cutover, the database refuses writes, expires nothing, takes no backup and is not Ready',
  async () => {
    const spec = { type: 'ReplicaSet', members: 3, backup: { storage: 'main', recoveryWindow: '1d' } };
    shop = await MigratedDatabase.start(stack, 'shop', source, spec, { maxBytesPerSecond: '16Ki' });
    const root = { username: 'owner', db: 'admin', roles: [{ name: 'root', db: 'admin' }] };
    await stack.apply(documentOf('MongoDBUser', 'owner', { ...root, mongodbResourceRef: { name: 'shop' } }));
    await stack.untilPhase('shop-app', 'Ready', 'default', 'mongodbusers');
    await shop.withClient(expectWritesRefused);
    const status = await shop.untilStatus(
      'copies',
      ({ migration, health }) => migration?.stage === 'Copying' && health?.state === 'Inactive',
    );
    expect(status).toMatchObject({ phase: 'Reconciling', health: { writes: 'Unavailable' } });
    expect(status.conditions).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ type: 'Ready', status: 'False', reason: 'Migrating' }),
        expect.objectContaining({ type: 'BackupReady', status: 'False', reason: 'Migrating' }),
        expect.objectContaining({ type: 'CaughtUp', status: 'False' }),
      ]),
    );
    expect(await expiresOnEach()).toEqual([false, false, false]);
    await expect(stack.operate({ type: 'Cutover' }, 'shop')).rejects.toThrow('CaughtUp');
    await expect(shop.apply({ migration: undefined })).rejects.toMatchObject({ code: 'Invalid' });
  },
  LONG,
);

test(
  'the copy survives a killed agent, the loss of both primaries, a restart of the control plane and a frozen agent',
  async () => {
    const host = await copyingHost();
    await killChild(stack.agents.get(host));
    await shop.untilStatus('misses its agent', ({ migration }) => migration?.progress === undefined);
    await startHost(stack, host);
    await copyingHost();
    kill(shop.pidOf(await shop.member({ state: 'PRIMARY' }))!);
    await source.killPrimary();
    await crashControlPlane(stack);

    frozenHost = await copyingHost();
    const frozen = await shop.member({ hostName: frozenHost });
    // A cutover would wait a minute for the primary's agent to confirm expiry.
    const next = (await shop.members()).find(({ name }) => name !== frozen.name)!;
    if ((await shop.member({ state: 'PRIMARY' })).name === frozen.name)
      await shop.operate({ type: 'Switchover', member: next.name });
    stack.agents.get(frozenHost)?.kill('SIGSTOP');
    await shop.setMigration({});
    await shop.untilStatus(
      'has moved on',
      (status) => isCaughtUp(status) && status.migration?.member !== frozen.name,
    );
    await shop.withClient(expectWritesRefused);
    expect(await expiresOnEach()).toEqual([false, false, false]);
    expect((await stack.object('mongodbusers', 'owner'))?.status).toMatchObject({ phase: 'Pending' });
    expect(await stack.server.api.get(objectPath('backups', 'default'))).toMatchObject({ items: [] });
    stateBeforeCutover = await takeStateBackup(stack, 'before-cutover');
  },
  2 * LONG,
);

test(
  'a cutover names the client that still writes, and can be cancelled',
  async () => {
    const waiting = await stack.operate({ type: 'Cutover' }, 'shop');
    await shop.untilStatus('names the writer', ({ migration }) =>
      migration?.writers?.some(({ application }) => application === 'checkout'),
    );
    await stack.run('cancel', waiting);
    await shop.untilOperation(waiting, ({ state }) => state === 'Cancelled');
    await shop.withClient(expectWritesRefused);
  },
  LONG,
);

test(
  "after the cutover, the database has the client's writes, and writes, expiry and backups work",
  async () => {
    const orders = await writer.stop();
    await shop.caughtUp();
    await shop.operate({ type: 'Cutover', waitForClients: false });
    await shop.withClient(async (client) => {
      expect(await ordersOf(client).find().sort({ _id: 1 }).toArray()).toEqual(orders);
      expect(await client.db('shop').collection('products').countDocuments()).toBe(PRODUCTS);
      const indexes = await client.db('shop').collection('sessions').indexes();
      expect(indexes).toContainEqual(expect.objectContaining({ expireAfterSeconds: 3_600 }));
      await ordersOf(client).insertOne({ _id: -1 });
    });

    // The frozen agent still has its job, and would now copy the late write.
    await ordersOf(application).insertOne({ _id: -2 });
    stack.agents.get(frozenHost)?.kill('SIGCONT');
    await shop.ready();
    await stack.untilPhase('owner', 'Ready', 'default', 'mongodbusers');
    const { problems, migration } = await shop.untilStatus(
      'has a late write',
      (status) => status.migration?.lateWrites,
    );
    expect(migration?.lateWrites).toMatchObject({ count: 1, samples: [{ namespace: 'shop.orders' }] });
    expect(problems?.map(({ code }) => code)).toContain('LateWrites');
    await stack.until(async () => (await expiresOnEach()).every(Boolean), 'expiry on every member');
    await shop.untilStatus('has a backup', ({ backup }) => backup?.lastSuccessful);
    expect(await shop.withClient((client) => ordersOf(client).findOne({ _id: -2 }))).toBeNull();
  },
  2 * LONG,
);

test(
  'a control plane that is restored to before the cutover neither copies nor blocks again',
  async () => {
    // Without their jobs, the agents can learn of the cutover only from the database.
    for (const agent of stack.agents.values()) await killChild(agent);
    await restoreControlPlane(stack, stateBeforeCutover);
    await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
    // This change would delete the data of an unfinished migration.
    await shop.setMigration({ includeDatabases: ['shop'] });
    const status = await shop.untilStatus('is Ready', ({ phase }) => phase === 'Ready');
    expect(status.migration).toMatchObject({ stage: 'Finished', lateWrites: { count: 1 } });
    await shop.withClient(async (client) => {
      expect(
        await ordersOf(client)
          .find({ _id: { $lt: 0 } })
          .toArray(),
      ).toEqual([{ _id: -1 }]);
      await ordersOf(client).insertOne({ _id: -3 });
    });
    expect(await expiresOnEach()).toEqual([true, true, true]);
  },
  LONG,
);

test(
  'no log, file, argument, status or journal has the password, and spec.migration cannot return once it is removed',
  async () => {
    const files = ['*.log', 'agent-*/**/*.{json,log,conf}'].flatMap((pattern) =>
      globSync(path.join(stack.dir, pattern)),
    );
    expect(files.length).toBeGreaterThan(10);
    expect(files.filter((file) => readFileSync(file).includes(READER.pwd))).toEqual([]);
    const commands = [...stack.agents.values()].map(({ pid = 0 }) => commandOf(pid));
    const events = await stack.run('events', '-o', 'json');
    expect(JSON.stringify([commands, events, await shop.status(), await shop.journal()])).not.toContain(
      READER.pwd,
    );

    await shop.apply({ migration: undefined });
    const { problems = [] } = await shop.untilStatus(
      'has no migration',
      ({ migration }) => migration === undefined,
    );
    expect(problems.map(({ code }) => code)).not.toContain('LateWrites');
    await expect(shop.setMigration({})).rejects.toMatchObject({ code: 'Invalid' });
  },
  LONG,
);
