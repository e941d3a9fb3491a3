/** `belay rehearse` on a replica set of MongoDB 7.0 on three hosts. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, writeFileSync } from 'node:fs';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killChild, killHost, startHost } from '../../support/hosts.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  CANARY,
  filesWithCanary,
  fillShop,
  jobDirectories,
  jobProcesses,
  profilers,
  rehearsalStatus,
  underQueries,
} from '../../support/rehearsals.ts';
import { resticBuild } from '../../support/restic.ts';
import { restoreDocument, untilRestore } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { PASSWORD, SNAPSHOT } from '../../support/snapshots.ts';
import { LONG, type Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

const ORDERS = ['--collection', 'shop.orders'];
let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;
/** A secondary, and its host. */
let member: string;
let host: string;

beforeAll(async () => {
  stack = await startWithPassword([]);
  await Promise.all(['db1', 'db2', 'db3'].map((name) => startHost(stack, name)));
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    security: { tls: { mode: 'requireTLS' } },
    additionalMongodConfig: {
      // Without compression, the canary can be found in data files.
      storage: { directoryPerDB: true, wiredTiger: { collectionConfig: { blockCompressor: 'none' } } },
      setParameter: { allowDiskUseByDefault: false },
    },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  client = await stack.connect('orders', 'orders-app');
  shop = client.db('shop');
  await fillShop(shop);
  await db.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 2 } });
  ({ name: member, hostName: host = '' } = await db.member({ state: 'SECONDARY' }));
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 90_000, interval: 100 });
const rehearse = (...args: readonly string[]): ReturnType<Stack['belay']> =>
  underQueries(shop, () => stack.belay(['rehearse', 'orders', '--sample-for', '4s', ...args]));
const start = (name: string, duration: string): Promise<string> =>
  stack.run(
    'rehearse',
    'orders',
    '--to',
    '8.0',
    '--name',
    name,
    '--sample-for',
    duration,
    '--host',
    host,
    '--secondaries',
    '--no-wait',
  );
const untilSampling = (): Promise<void> =>
  eventually(() => profilers(db)).toEqual(Array(3).fill(expect.stringMatching(/^1 filter/)));
const contents = (): Promise<unknown> =>
  Promise.all([shop.collection('orders').find().toArray(), shop.collection('orders').indexes()]);

async function ended(name: string): Promise<Awaited<ReturnType<typeof rehearsalStatus>>> {
  await eventually(async () => (await rehearsalStatus(stack, name)).finishedAt).toBeDefined();
  return rehearsalStatus(stack, name);
}

async function planUpgrade(): Promise<string> {
  return (await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document({ version: '8.0' })))).out;
}

afterEach(async () => {
  await eventually(() => [jobDirectories(stack), jobProcesses(stack)]).toEqual([[], []]);
  await eventually(() => profilers(db)).toEqual(['0', '0', '0']);
  expect(filesWithCanary(`${stack.dir}/server/**`, `${stack.dir}/*.log`, `${stack.dir}/backups/**`)).toEqual(
    [],
  );
});

test('without a snapshot, the way to take one is named', async () => {
  const refused = await rehearse('--to', '8.0');
  expect(refused.code).toBe(4);
  expect(refused.err).toContain('belay backup create orders --type snapshot');
  expect(await planUpgrade()).toContain(`belay rehearse orders --to ${MONGODB_8}`);
});

describe('with a snapshot', () => {
  beforeAll(async () => void (await new Backups(db).take('first', SNAPSHOT)));

  test('a major upgrade is rehearsed, and its plan shows the result', async () => {
    const before = await contents();
    const file = `${stack.dir}/orders.json`;
    writeFileSync(file, JSON.stringify(db.document({ version: '8.0' })));
    const { code, out, err } = await rehearse('-f', file, '--name', 'upgrade');
    expect(code, out + err).toBe(10);
    expect(out).toContain(`upgrade from ${MONGODB_7} to ${MONGODB_8}, then FCV 8.0`);
    expect(out + err).not.toContain(CANARY);
    const { report, warnings } = await rehearsalStatus(stack, 'upgrade');
    expect(warnings).toEqual([]);
    expect(report).toMatchObject({
      // The fourth query goes to the secondaries.
      coverage: { shapes: 3, comparedShapes: 3 },
      findings: [
        { operation: 'aggregate', kind: 'ResultChanged', stages: [MONGODB_8, `${MONGODB_8} with FCV 8.0`] },
      ],
    });
    expect(await contents()).toEqual(before);
    expect(await db.fcvs()).toEqual(['7.0']);
    expect(await planUpgrade()).toMatch(/Rehearsed .* ago \(upgrade from 7.*\n.*describe rehearsal upgrade/);
    expect(await stack.run('describe', 'rehearsal', 'upgrade')).toContain('has a different result');
    expect(await stack.run('logs', 'orders', '--tail', '1000')).not.toContain(CANARY);
    await eventually(async () => {
      await db.commandOnEach({ fsync: 1 });
      return filesWithCanary(`${stack.dir}/agent-*/volumes/*/data/shop/*`);
    }).toEqual([]);
  });

  test('requests that cannot work are refused or fail before any sampling', async () => {
    for (const [args, code, text] of [
      [['--to', '8.3'], 4, 'rehearse 8.0 first'],
      [['--to', '6.0'], 4, 'only an upgrade'],
      [['--to', '8.0.1'], 4, 'belay install 8.0.1'],
      [['--to', '8.0', '--host', 'db9'], 4, 'choose one of db'],
      [[...ORDERS, '--hide-index', 'absent'], 1, 'it has _id_, status_1'],
      [['--collection', 'shop.absent', '--create-index', '{a: 1}'], 1, 'shop.absent does not exist'],
    ] as const) {
      const result = await stack.belay(['rehearse', 'orders', '--sample-for', '30m', ...args]);
      expect.soft(result.out + result.err).toContain(text);
      expect.soft(result.code, text).toBe(code);
    }
  });

  test('a unique index that cannot be built quotes no value', async () => {
    const { code, out } = await rehearse(
      ...ORDERS,
      '--create-index',
      '{status: -1}',
      '--index-options',
      '{"unique": true}',
    );
    expect(code).toBe(1);
    expect(out).toMatch(/the collection has duplicate keys \(error 11000, DuplicateKey\)\n/);
  });

  test('the copy has an index that is newer than the snapshot, and the control plane may restart', async () => {
    await shop.collection('orders').createIndex({ customer: 1 });
    await underQueries(shop, async () => {
      await stack.run(
        'rehearse',
        'orders',
        ...ORDERS,
        '--drop-index',
        'customer_1',
        '--sample-for',
        '6s',
        '--name',
        'drop',
        '--no-wait',
      );
      await eventually(async () => (await profilers(db)).toSorted()).toEqual([
        '0',
        '0',
        expect.stringMatching(/^1 filter/),
      ]);
      await crashControlPlane(stack);
      expect(await ended('drop')).toMatchObject({
        report: { findings: [{ kind: 'MoreWork', after: { docsExamined: 5000 } }] },
      });
    });
    await shop.collection('orders').dropIndex('customer_1');
  });

  test('a snapshot during the sampling is not held up and has no samples', async () => {
    const status = await underQueries(shop, async () => {
      await start('long', '30m');
      try {
        await untilSampling();
        await eventually(async () => {
          await db.commandOnEach({ fsync: 1 });
          const withSamples = ['db1', 'db2', 'db3'].filter(
            (name) => filesWithCanary(`${stack.agentDir(name)}/volumes/*/data/shop/*`).length > 0,
          );
          return withSamples.length;
        }).toBeGreaterThan(1);
        await new Backups(db).take('during', SNAPSHOT);
        return await rehearsalStatus(stack, 'long');
      } finally {
        expect(await stack.run('cancel', 'rehearsals/long')).toContain('Cancelled');
      }
    });
    expect(status).toMatchObject({ state: 'Running', stage: 'Sampling' });
    const [repository = ''] = globSync(`${stack.dir}/backups/**/restic`);
    const files = execFileSync(
      (await resticBuild()).executable,
      ['--repo', repository, '--no-cache', '--no-lock', 'dump', 'latest', '/'],
      {
        env: { RESTIC_PASSWORD: PASSWORD },
        maxBuffer: 2 ** 30,
      },
    );
    expect([files.includes('customer'), files.includes(CANARY)]).toEqual([true, false]);
    // The next tests would take the directory of its proof for that of a rehearsal.
    await new Backups(db).untilSummary(({ proof }) => proof?.lastProven?.backup === 'during');
  });

  test('an agent that is killed while it upgrades the copy leaves nothing behind', async () => {
    await underQueries(shop, async () => {
      await start('killed', '4s');
      await expect
        .poll(() => jobProcesses(stack).join(), { timeout: 120_000, interval: 50 })
        .toContain(MONGODB_8);
      await killChild(stack.agents.get(host));
    });
    await eventually(() => jobProcesses(stack)).toEqual([]);
    await startHost(stack, host);
    expect(await ended('killed')).toMatchObject({
      state: 'Failed',
      message: `${member}: the agent was restarted`,
    });
    await db.ready();
  });

  test('after its host is lost, the profilers are restored', async () => {
    await start('lost', '30m');
    await untilSampling();
    await killHost(stack, host);
    expect((await ended('lost')).message).toContain('has not been connected');
    await eventually(() => profilers(db, member)).toEqual(['0', '0']);
    await startHost(stack, host);
    await db.ready();
  });

  test('a restore is not held up, and ends the rehearsal', async () => {
    await start('restored', '30m');
    await untilSampling();
    await stack.apply(restoreDocument(db, 'back', { backup: 'first' }));
    expect(await ended('restored')).toMatchObject({
      state: 'Failed',
      message: 'stopped because restore back is running',
    });
    expect(await untilRestore(stack, 'back')).toMatchObject({ state: 'Succeeded' });
    await db.ready();
    expect(await planUpgrade()).toMatch(/A rehearsal failed .* ago .*restore back/);
    expect(await planUpgrade()).toContain('its rehearsal failed');
    // The members' oplog no longer continues the snapshot.
    const { code, out, err } = await rehearse(...ORDERS, '--hide-index', 'status_1', '--secondaries');
    expect(code, out + err).toBe(10);
    expect(out).toContain('no oplog leads from there');
  });
});
