/** Broken builds, lost files and lost hosts, under a majority writer. Each test builds on the one before. */
import { rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { BROKEN_BUILD, killHost, startHost, storedOn, withBrokenBuild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3'];
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await Stack.start({ agents: [] });
  const builds = withBrokenBuild(stack);
  for (const host of HOSTS) await startHost(stack, host, builds);
  db = await Database.create(stack, 'live', { type: 'ReplicaSet', members: 3, version: MONGODB });
});
afterAll(() => stack?.stop());

async function expectThreeVoters(): Promise<void> {
  await db.ready();
  expect((await db.replicaSetConfig()).members).toMatchObject(Array(3).fill({ votes: 1, priority: 1 }));
  expect(stack.mongods()).toHaveLength(3);
}

async function restartWithout(host: string, kinds: readonly ('services' | 'volumes')[]): Promise<void> {
  await killHost(stack, host);
  for (const kind of kinds)
    for (const id of storedOn(stack, host, kind))
      rmSync(path.join(stack.agentDir(host), kind, id), { recursive: true });
  await startHost(stack, host);
}

const warnings = async (): Promise<string> => ((await db.status()).warnings ?? []).join('\n');

test('STK-04 A8.1 S1 a build that fails to start blocks the rollout at the first member until it is reverted', () =>
  db.underWrites(async () => {
    const before = stack.mongods();
    await db.apply({ version: BROKEN_BUILD });
    expect(await db.blocked('ProcessFailing')).toContain('this build is broken');
    expect(await db.status()).toMatchObject({ phase: 'Degraded', readyMembers: 2 });
    await db.change({ version: MONGODB });
    await expectThreeVoters();
    expect(stack.mongods().filter((pid) => before.includes(pid))).toHaveLength(2);
  }));

test('STK-05 A4.6 a member whose service directory is lost is recreated on its volume', () =>
  db.underWrites(async () => {
    const volumes = storedOn(stack, 'db3', 'volumes');
    await restartWithout('db3', ['services']);
    await stack.until(() => stack.mongods().length === 3, 'three processes');
    await expectThreeVoters();
    expect(storedOn(stack, 'db3', 'volumes')).toEqual(volumes);
  }));

test('STK-05 S6 a member whose volume is lost stays down until it is replaced', () =>
  db.underWrites(async () => {
    const { name } = await db.member({ hostName: 'db3' });
    const [volume] = storedOn(stack, 'db3', 'volumes');
    await restartWithout('db3', ['services', 'volumes']);
    expect(await db.blocked('VolumeLost')).toContain(volume);
    expect(stack.mongods()).toHaveLength(2);
    await stack.run('replace', 'live', name);
    await expectThreeVoters();
    expect(await db.members({ name })).toEqual([]);
  }));

test('A13.7 a member moves to the named host', () =>
  db.underWrites(async () => {
    await startHost(stack, 'db4');
    const { name: member } = await db.member({ hostName: 'db2' });
    expect((await db.operate({ type: 'Move', member, host: 'db2' })).message).toContain(
      'is already on host db2',
    );
    await db.operate({ type: 'Move', member, host: 'db4' });
    await expectThreeVoters();
    expect((await db.members()).map((m) => m.hostName).sort()).toEqual(['db1', 'db3', 'db4']);
    expect(storedOn(stack, 'db2', 'volumes')).toEqual([]);
  }));

test('A13.3 a member on a dead host is replaced, and its files are removed when the host returns', () =>
  db.underWrites(async () => {
    const { name: member } = await db.member({ hostName: 'db3' });
    await killHost(stack, 'db3');
    expect((await db.operate({ type: 'Replace', member })).message).toContain('db3');
    await expectThreeVoters();
    expect(await warnings()).toContain(member);
    expect(storedOn(stack, 'db3', 'volumes')).toHaveLength(1);
    await startHost(stack, 'db3');
    await stack.until(() => storedOn(stack, 'db3', 'volumes').length === 0, 'no volume on db3');
    await expectThreeVoters();
  }));

test('A13.3 S4 deleting a dead host drops the pending cleanup and leaves its files', () =>
  db.underWrites(async () => {
    const { name: member } = await db.member({ hostName: 'db4' });
    await killHost(stack, 'db4');
    await db.operate({ type: 'Replace', member });
    await expectThreeVoters();
    expect(await warnings()).toContain(member);
    await stack.server.api.request('DELETE', '/api/v1/namespaces/default/hosts/db4');
    await stack.until(async () => !(await warnings()).includes(member), `no warning about ${member}`);
    expect(storedOn(stack, 'db4', 'volumes')).toHaveLength(1);
  }));
