// @module-tag restore
// @module-tag sharding
/** One shard with three voters and a member without a vote, on four hosts. The tests build on each other. */
import { globSync, readFileSync } from 'node:fs';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { bankSpec } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { contents, insert, restoreDocument, untilRestore } from '../../support/restores.ts';
import { lockedMembers, SNAPSHOT } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

const SHARD = { replicaSet: 'bank-s0' };
let stack: Stack;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  stack.patience *= 2;
  await Promise.all(['db1', 'db2', 'db3', 'db4'].map((name) => startHost(stack, name)));
  db = await Database.create(stack, 'bank', {
    ...bankSpec(1),
    shardCount: 1,
    mongodsPerShardCount: 4,
    memberConfig: [{}, {}, {}, { votes: 0, priority: 0 }],
    ...ON_DEMAND,
  });
  backups = new Backups(db);
  await insert(db, 'shop.orders', [1]);
});
afterAll(() => stack?.stop());

function signal(name: NodeJS.Signals, ...members: readonly MemberStatus[]): void {
  for (const member of members) kill(db.pidOf(member)!, name);
}

/** Runs `work` with the member's agent suspended, just after it has been allowed to lock the member. */
async function beforeLock<T>({ hostName = '', serviceId }: MemberStatus, work: () => Promise<T>): Promise<T> {
  const folder = `${stack.agentDir(hostName ?? '')}/services/${serviceId}`;
  const mayLock = (file: string): boolean => {
    const entry = JSON.parse(readFileSync(file, 'utf8'));
    return entry?.mayLock === true && entry.job !== null;
  };
  await vi.waitUntil(() => globSync(`${folder}/pbm/requests/*.json`).some(mayLock), {
    timeout: stack.patience,
    interval: 5,
  });
  const agent = stack.agents.get(hostName ?? '')!;
  agent.kill('SIGSTOP');
  return work().finally(() => agent.kill('SIGCONT'));
}

test('a snapshot whose last write is rolled back fails', async () => {
  const login = await db.login('backup');
  const on = (member: MemberStatus, command: Document): Promise<Document> =>
    db.commandOn(member, command, login);
  const note = (member: MemberStatus): Promise<Document> =>
    on(member, { appendOplogNote: 1, data: { msg: 'test' }, writeConcern: { w: 2, wtimeout: 30_000 } });
  const members = await db.members(SHARD);
  const [primary, copied] = [members.find(({ state }) => state === 'PRIMARY')!, members.at(-1)!];
  const voters = members.filter((member) => member !== primary && member !== copied);
  const { config } = await on(primary, { replSetGetConfig: 1 });
  // The members must not notice the suspended voters before the lock has ended.
  const settings = {
    ...config.settings,
    heartbeatTimeoutSecs: 120,
    electionTimeoutMillis: 120_000,
    catchUpTimeoutMillis: 0,
    chainingAllowed: false,
  };
  await on(primary, { replSetReconfig: { ...config, version: config.version + 1, settings } });

  /** False if the agent was faster. */
  const writeWithoutVoters = async (): Promise<boolean> => {
    if ((await on(copied, { currentOp: 1, opid: null }))['fsyncLock']) return false;
    signal('SIGSTOP', ...voters);
    await note(primary);
    return true;
  };
  let name = 'doomed';
  for (; ; name += '-again') {
    await backups.request(name, SNAPSHOT);
    if (await beforeLock(copied, writeWithoutVoters)) break;
    await backups.finished(name);
  }
  await backups.until(name, ({ message = '', finishedAt }) =>
    finishedAt ? true : message.includes(`${copied.name}: waiting until the last write`),
  );

  // A killed voter loses what its socket has received.
  signal('SIGSTOP', primary, copied);
  signal('SIGKILL', ...voters);
  const elect = (member: MemberStatus): Promise<unknown> =>
    on(member, { replSetStepUp: 1, skipDryRun: true }).then(() => note(member));
  await stack.until(() => elect(voters[0]!).then(Boolean, () => false), 'a voter is primary');
  signal('SIGCONT', primary, copied);
  expect(await backups.finished(name)).toMatchObject({
    state: 'Failed',
    message: `${copied.name}: the last write in the snapshot was rolled back`,
  });
  expect(globSync(`${stack.dir}/backups/**/${(await backups.finished(name)).pbmName}.*`)).toEqual([]);
  const { config: later } = await on(voters[0]!, { replSetGetConfig: 1 });
  await on(voters[0]!, {
    replSetReconfig: { ...later, version: later.version + 1, settings: config.settings },
  });
  await db.ready();
  expect(await lockedMembers(db, SHARD)).toBe(0);
});

test("with a voter's host dead, a snapshot is taken and restored, and the member joins later", async () => {
  const members = await db.members();
  const isAlone = ({ hostName }: MemberStatus): boolean =>
    members.filter((other) => other.hostName === hostName).length === 1;
  const dead = (await db.members(SHARD)).slice(0, 3).find(isAlone)!;
  if (dead.state === 'PRIMARY') await db.commandOn(dead, { replSetStepDown: 60 });
  await killHost(stack, dead.hostName!);
  await insert(db, 'shop.orders', [2]);
  await backups.take('degraded', SNAPSHOT);
  await insert(db, 'shop.orders', [3]);
  await stack.apply(restoreDocument(db, 'back', { backup: 'degraded' }));
  expect(await untilRestore(stack, 'back')).toMatchObject({
    state: 'Succeeded',
    message: expect.stringContaining(`${dead.name} joins by initial sync`),
  });
  await insert(db, 'shop.orders', [4]);
  await startHost(stack, dead.hostName!);
  expect(await db.ready()).toMatchObject({ readyMembers: members.length });
  expect(await contents(db)).toEqual({ 'shop.orders': [1, 2, 4] });
});
