// @module-tag restore
/** Online snapshots of three members with two storages, and the faults after which checkpoints must resume. The tests run in order. */
import { globSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild, killHost, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, restore } from '../../support/restores.ts';
import { ENCRYPTION, lockedMembers, SNAPSHOT, suspendHold } from '../../support/snapshots.ts';
import { commandOf, kill, type Stack } from '../../support/stack.ts';

const ONLINE = { snapshotMethod: 'Online', copies: [{ storage: 'offsite' }] };
const interval = (syncPeriodSecs: number) => ({ additionalMongodConfig: { storage: { syncPeriodSecs } } });
let stack: Stack;
let db: Database;
let backups: Backups;
let source: MemberStatus;

const syncdelay = async () => (await db.commandOn(source, { getParameter: 1, syncdelay: 1 }))['syncdelay'];
const agent = () => stack.agents.get(source.hostName!)!;
const links = () => globSync(`${stack.agentDir(source.hostName!)}/volumes/*/snapshot-links`);
const childrenOf = (pid: number) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number);
const untilResumed = () => stack.until(async () => (await syncdelay()) === 45, 'checkpoints');

/** Returns the process that reads the files, which hangs as it does on a hanging disk. */
async function pauseFor(name: string): Promise<number> {
  await backups.request(name, SNAPSHOT);
  const pass = await suspendHold(stack);
  source = await db.member({
    name: (await backups.untilSummary(({ member }) => member !== undefined)).member!,
  });
  expect([await syncdelay(), links().length, await lockedMembers(db, { name: source.name })]).toEqual([
    0, 1, 0,
  ]);
  return pass;
}

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
  await stack.apply(
    documentOf('BackupStorage', 'offsite', {
      type: 'Filesystem',
      path: `${stack.dir}/offsite`,
      ...ENCRYPTION,
    }),
  );
  const spec = { type: 'ReplicaSet', members: 3, version: MONGODB, ...interval(45) };
  db = await Database.create(stack, 'orders', { ...spec, ...windowPolicy('disk', ONLINE) });
  backups = new Backups(db);
  await insert(db, 'shop.orders', [1]);
});
afterAll(() => stack?.stop());

test('each storage gets an online snapshot, and proves it', async () => {
  const { destinations = [] } = await backups.untilSummary(
    ({ destinations = [] }) => destinations.filter(({ proof }) => proof?.state === 'Proven').length === 2,
  );
  for (const { proof } of destinations)
    expect((await backups.finished(proof!.backup!)).snapshot?.method).toBe('online');
});

test("a cancellation resumes the checkpoints, with the user's interval", async () => {
  await pauseFor('cancelled');
  await backups.cancel('cancelled');
  expect(await backups.finished('cancelled')).toMatchObject({ state: 'Cancelled' });
  expect([await syncdelay(), links()]).toEqual([45, []]);
});

test('they resume while the agent hangs, and when it is killed', async () => {
  const pass = await pauseFor('hung');
  agent().kill('SIGSTOP');
  await untilResumed();
  agent().kill('SIGCONT');
  await stack.until(() => commandOf(pass).length <= 1, 'the end of the first attempt');
  await suspendHold(stack);
  expect(await syncdelay()).toBe(0);
  await killChild(agent());
  await untilResumed();
  await startHost(stack, source.hostName!);
  expect((await backups.finished('hung')).message).toContain('the agent restarted');
});

test('if its guard is killed too, the next agent resumes them', async () => {
  await pauseFor('unguarded');
  for (const pid of childrenOf(agent().pid!))
    if (/unlockGuard|snapshot-links/.test(commandOf(pid).join())) kill(pid);
  await killChild(agent());
  expect([await syncdelay(), links().length]).toEqual([0, 1]);
  await startHost(stack, source.hostName!);
  await untilResumed();
  await backups.finished('unguarded');
  expect(links()).toEqual([]);
});

test('with a member down, writes continue, and a new interval waits for the snapshot', async () => {
  await db.change(windowPolicy('disk', { ...ONLINE, maxWriteStall: '20s' }));
  const dead = (await db.member({ state: 'SECONDARY' })).hostName!;
  const survivors = (await db.members()).filter(({ hostName }) => hostName !== dead);
  await killHost(stack, dead);
  for (const member of survivors)
    await stack.until(
      async () =>
        JSON.stringify(await db.commandOn(member, { replSetGetStatus: 1 })).includes('not reachable'),
      'a missed heartbeat',
    );
  await backups.untilDatabase(({ members = [] }) => members.some(({ health }) => health !== 'healthy'));
  const pass = await pauseFor('degraded');
  await insert(db, 'shop.orders', [2]);
  await startHost(stack, dead);
  await db.apply(interval(50));
  await backups.untilDatabase((status) => JSON.stringify(status).includes('after its online snapshot'));
  kill(pass, 'SIGCONT');
  expect((await backups.finished('degraded')).snapshot).toMatchObject({
    method: 'online',
    stalledWrites: true,
  });
  await db.ready();
  expect(await syncdelay()).toBe(50);
});

test('that snapshot restores the data as of its lock', async () => {
  await restore(db, 'back', { backup: 'degraded' });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});
