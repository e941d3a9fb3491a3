/** Adoptions of one replica set that fail or are aborted. Each test but the last leaves the set as it was. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, rmSync } from 'node:fs';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Fields } from '../../support/database.ts';
import {
  Adoption,
  crashControlPlane,
  onEachHost,
  restartAgent,
  startSite,
} from '../../support/external/adoption.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { killChild, killHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { createNetwork, HOSTS, isolated, onHost } from '../../support/namespaces.ts';
import type { Stack } from '../../support/stack.ts';

const VERSION = MONGODB;
/** One new member is enough where the votes do not move. */
const ON_DB3 = { members: 1, placement: { hosts: ['db3'] } };
/** Holds the takeover before the first vote moves. */
const CLOSED_WINDOW = { maintenance: { windows: [{ cron: '0 0 29 2 *', duration: '1m' }] } };

/** The control plane starts about 20 times. Each wait has its own limit. */
const MANY_RESTARTS = { timeout: 1_200_000 };

let stack: Stack;
let set: ExternalSet;
let original: { readonly entries: readonly Document[]; readonly accounts: readonly Document[] };

const adoption = (spec: Fields = {}): Adoption =>
  new Adoption(stack, set, { version: VERSION, placement: { hosts: HOSTS }, ...spec });

async function expectOriginalSet(orders: Adoption): Promise<void> {
  expect(await stack.object('mongodb', 'orders')).toBeNull();
  expect({ entries: await orders.entries(), accounts: await orders.accounts() }).toEqual(original);
  expect(stack.mongods()).toEqual([]);
}

async function abort(orders: Adoption): Promise<void> {
  await stack.run('adopt', 'abort', 'orders', '--timeout', '3m');
  await expectOriginalSet(orders);
}

async function expectOriginalVotes(orders: Adoption): Promise<void> {
  expect((await orders.entries()).filter(({ votes }) => votes === 1)).toEqual(original.entries);
}

const untilManaged = (orders: Adoption, reached: (entries: readonly Document[]) => boolean): Promise<void> =>
  stack.until(async () => reached(await orders.managedEntries()), `managed members with ${reached}`);

const untilWindow = (orders: Adoption): Promise<void> =>
  stack.until(async () => /maintenance window/.test((await orders.status()).message ?? ''), 'the window');

/** Kills the control plane after every change of the configuration until the goal is reached. */
async function crashUntil(reached: () => Promise<boolean>): Promise<void> {
  let version = (await set.config())['version'];
  while (!(await reached())) {
    await stack.until(async () => (await set.config())['version'] !== version || reached(), 'a change');
    await crashControlPlane(stack);
    version = (await set.config())['version'];
  }
}

isolated('a failed or aborted adoption leaves a working replica set', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    const members = onEachHost({ priority: 3, tags: { use: 'reports' } }, { _id: 9 });
    [stack, set] = await Promise.all([startSite(), ExternalSet.start({ version: VERSION, members })]);
    await adoption().storeKey();
    original = { entries: await adoption().entries(), accounts: await adoption().accounts() };
  });
  afterAll(() => Promise.all([stack?.stop(), set?.stop()]));

  test('checks: a new host that cannot resolve an old member', async () => {
    await restartAgent(stack, 'db3', 'db3', (hosts) => hosts.replace(' db2', ' elsewhere'));
    const orders = adoption(ON_DB3);
    await orders.apply({});
    expect(await orders.blocked('MembersUnreachable')).toMatch(
      /host db3 cannot connect to db2:\d+: getaddrinfo/,
    );
    await abort(orders);
  });

  test('checks: old members that cannot resolve a new host', async () => {
    await restartAgent(stack, 'db3', 'new3', (hosts) => hosts.replace(' db3', ' db3 new3'));
    const orders = adoption(ON_DB3);
    await orders.apply({});
    expect(await orders.blocked('MembersUnreachable')).toMatch(/db\d:\d+ cannot connect to new3:\d+/);
    await expectOriginalVotes(orders);
    await abort(orders);
    await restartAgent(stack, 'db3', 'db3');
  });

  test('checks: another tool changes the configuration', async () => {
    const orders = adoption({ ...ON_DB3, ...CLOSED_WINDOW });
    await orders.apply({});
    await untilWindow(orders);
    await set.reconfigure((config) => ({ ...config, members: original.entries }));
    expect(await orders.blocked('ConfigurationConflict')).toContain('belay adopt resume orders');
    expect(await orders.entries()).toEqual(original.entries);
    await stack.run('adopt', 'resume', 'orders');
    await untilManaged(orders, (entries) => entries.length === 1);
    await abort(orders);
  });

  test('checks: too little disk', async () => {
    const client = await set.connect();
    const filler = Array.from({ length: 30 }, () => ({ bytes: randomBytes(10_000_000) }));
    await client.db('filler').collection('bytes').insertMany(filler);
    await set.command({ fsync: 1 });
    mkdirSync(stack.agentDir('small'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=600m,mode=700', 'tmpfs', stack.agentDir('small')]);
    await stack.startAgent('small', { address: 'db3', prefix: onHost('db3'), portsFrom: 10 });
    const orders = adoption({ members: 1, placement: { hosts: ['small'] } });
    await orders.apply({});
    expect(await orders.blocked('DiskFull')).toContain('for its copy of the data');
    expect(await orders.entries()).toEqual(original.entries);
    await abort(orders);
    await killChild(stack.agents.get('small'));
    execFileSync('umount', [stack.agentDir('small')]);
    await client
      .db('filler')
      .dropDatabase()
      .finally(() => client.close());
  });

  test('stages: an abort while the votes move', async () => {
    const orders = adoption();
    await orders.underOldWriter(async () => {
      await orders.apply({});
      await untilManaged(orders, (entries) => entries.some(({ votes }) => votes === 1));
      await orders.operate({ type: 'AbortAdoption' });
      await orders.blocked('AdoptionAborted');
      await abort(orders);
    });
  });

  test(
    'stages: the control plane is killed after every step of a takeover and of its deletion',
    MANY_RESTARTS,
    async () => {
      const orders = adoption();
      await orders.underOldWriter(async () => {
        await orders.apply({});
        await crashUntil(async () => (await orders.progress())?.stage === 'AwaitingFinish');
        await orders.takenOver();
        await stack.run('delete', 'mongodb', 'orders', '--yes', '--no-wait');
        await crashUntil(async () => (await stack.object('mongodb', 'orders')) === null);
      });
      await expectOriginalSet(orders);
    },
  );

  test('damage: a new member with a vote loses its data, and is resynced as advised', async () => {
    const seeds = [set.member(0).host];
    const keyFileSecretRef = { name: 'orders-old-key' };
    const orders = adoption({ adoption: { seeds, keyFileSecretRef, minOplogWindow: '1h' } });
    const allVote = (entries: readonly Document[]): boolean =>
      entries.filter(({ votes }) => votes).length === 3;
    await orders.underOldWriter(async () => {
      await orders.apply({});
      await stack.until(async () => /of oplog/.test((await orders.status()).message ?? ''), 'the window');
      // After the first vote, the oplog window holds back only the step-down.
      await set.reconfigure((config) => ({
        ...config,
        members: config['members'].map((row: Document, i: number) => (i === 3 ? { ...row, votes: 1 } : row)),
      }));
      await orders.blocked('ConfigurationConflict');
      await stack.run('adopt', 'resume', 'orders');
      await untilManaged(orders, allVote);

      const { name } = await orders.member({ hostName: 'db2' });
      await killHost(stack, 'db2');
      for (const data of globSync(`${stack.agentDir('db2')}/volumes/*/data`))
        rmSync(data, { recursive: true });
      await restartAgent(stack, 'db2', 'db2');
      expect(await orders.blocked('VolumeLost')).toContain(`belay resync orders ${name}`);
      await orders.operate({ type: 'Resync', member: name });
      await untilManaged(orders, allVote);
      await orders.change({ adoption: { seeds, keyFileSecretRef, minOplogWindow: '0s' } });
      await abort(orders);
    });
  });

  test('death: the old primary dies midway; an abort needs a majority of the old members', async () => {
    const orders = adoption();
    await orders.underOldWriter(async () => {
      await orders.apply({});
      await untilManaged(orders, (entries) => entries.length === 2);
      await set.kill(set.member(0));
      await orders.takenOver();
      expect(await orders.progress()).not.toMatchObject({ externalMembers: [set.member(0).host] });
      const removed = set.member(2);
      await set.kill(removed);
      for (const command of [
        ['adopt', 'abort', 'orders'],
        ['delete', 'mongodb', 'orders', '--yes'],
      ])
        expect((await stack.belay(command)).err).toContain('the original members would have no majority');
      await set.startMember(removed);
      await abort(orders);
    });
  });
});
