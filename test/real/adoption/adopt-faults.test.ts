/** Adoptions of one replica set that fail a check and are aborted. Each test leaves the set as it was. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Fields } from '../../support/database.ts';
import { Adoption, onEachHost, restartAgent, startSite } from '../../support/external/adoption.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { createNetwork, isolated, onHost } from '../../support/namespaces.ts';
import type { Stack } from '../../support/stack.ts';

const VERSION = MONGODB;
const ON_DB3 = { members: 1, placement: { hosts: ['db3'] } };
let stack: Stack;
let set: ExternalSet;
let original: { readonly entries: readonly Document[]; readonly accounts: readonly Document[] };

const adoption = (spec: Fields = {}): Adoption => new Adoption(stack, set, { version: VERSION, ...spec });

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

isolated('a failed or aborted adoption leaves a working replica set', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    const members = onEachHost({ priority: 3, tags: { use: 'reports' } }, { _id: 9 });
    [stack, set] = await Promise.all([startSite(), ExternalSet.start({ version: VERSION, members })]);
    await adoption().storeKey();
    original = { entries: await adoption().entries(), accounts: await adoption().accounts() };
  });
  afterAll(() => Promise.all([stack?.stop(), set?.stop()]));

  test('a new host that cannot resolve an old member', async () => {
    await restartAgent(stack, 'db3', 'db3', (hosts) => hosts.replace(' db2', ' elsewhere'));
    const orders = adoption(ON_DB3);
    await orders.apply({});
    expect(await orders.blocked('MembersUnreachable')).toMatch(
      /host db3 cannot connect to db2:\d+: getaddrinfo/,
    );
    await abort(orders);
  });

  test('old members that cannot resolve a new host', async () => {
    await restartAgent(stack, 'db3', 'new3', (hosts) => hosts.replace(' db3', ' db3 new3'));
    const orders = adoption(ON_DB3);
    await orders.apply({});
    expect(await orders.blocked('MembersUnreachable')).toMatch(/db\d:\d+ cannot connect to new3:\d+/);
    await expectOriginalVotes(orders);
    await abort(orders);
    await restartAgent(stack, 'db3', 'db3');
  });

  test('too little disk', async () => {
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
});
