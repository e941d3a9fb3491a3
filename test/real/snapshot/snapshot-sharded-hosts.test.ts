// @module-tag restore
// @module-tag sharding
/** Two shards of one member, with each process on a host of its own, while agents and hosts fail. The tests build on each other. */
import { globSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import {
  type Books,
  bankSpec,
  inspectBank,
  openBank,
  readBooks,
  soundBank,
  transfer,
} from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killChild, killHost, startHost } from '../../support/hosts.ts';
import { restoreDocument, untilRestore } from '../../support/restores.ts';
import { resticProcesses, SNAPSHOT, suspendRestic } from '../../support/snapshots.ts';
import { commandOf, kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let saved: Books;
/** The host of the second shard. */
let host: string;

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  stack.patience *= 2;
  await Promise.all(['db1', 'db2', 'db3', 'db4'].map((name) => startHost(stack, name)));
  db = await Database.create(stack, 'bank', { ...bankSpec(1), ...ON_DEMAND });
  await openBank(db);
  saved = await changeBooks();
  host = await hostOf('bank-s1-0');
});
afterAll(() => stack?.stop());

const hostOf = async (name: string): Promise<string> => (await db.member({ name })).hostName ?? '';
const request = (name: string): Promise<unknown> =>
  stack.apply(restoreDocument(db, name, { backup: 'first' }));

async function changeBooks(): Promise<Books> {
  await db.withClient((client) => transfer(client, 1, 101), 'databaseAdmin');
  return readBooks(db);
}

async function restartAgent(name: string): Promise<void> {
  await killChild(stack.agents.get(name));
  await startHost(stack, name);
}

/** Suspends the restic that restores the second shard's files. */
async function suspendRestore(): Promise<number> {
  const find = (): number | undefined =>
    resticProcesses(stack, 'restore').find((pid) => commandOf(pid).join().includes(stack.agentDir(host)));
  const pid = await vi.waitUntil(find, { timeout: stack.patience, interval: 20 });
  kill(pid, 'SIGSTOP');
  return pid;
}

test('a snapshot succeeds although restic and the agent are killed while they add the oplog', async () => {
  const [backups, configHost] = [new Backups(db), await hostOf('bank-cfg-0')];
  await backups.request('first', SNAPSHOT);
  kill(await suspendRestic(stack, '--stdin'));
  await stack.until(() => resticProcesses(stack, '--stdin').length === 0, 'restic has ended');
  const restic = await suspendRestic(stack, '--stdin');
  await restartAgent(configHost);
  kill(restic, 'SIGCONT');
  expect(await backups.finished('first')).toMatchObject({ state: 'Succeeded' });
});

test("every shard returns to its live data when one shard's prepared data does not start", async () => {
  const live = await changeBooks();
  await request('broken');
  const restic = await suspendRestore();
  await db.apply({ paused: true });
  await db.blocked('Paused');
  kill(restic, 'SIGCONT');
  const prepared = (): readonly string[] =>
    globSync(`${stack.agentDir(host)}/volumes/*/kept/[0-9]*/WiredTiger.wt`);
  await stack.until(() => prepared().length === 1, 'the prepared directory');
  writeFileSync(prepared()[0] as string, 'corrupt');
  await db.apply({ paused: false });
  expect(await untilRestore(stack, 'broken')).toMatchObject({
    state: 'Failed',
    rolledBack: true,
    message: expect.stringContaining('bank-s1-0 has not started'),
  });
  await db.ready();
  expect(await readBooks(db)).toEqual(live);
  expect(await inspectBank(db)).toEqual(soundBank(db));
});

test("a restore survives the death of a shard's agent while it prepares, and of its host during the switch", async () => {
  await request('survivor');
  const restic = await suspendRestore();
  await restartAgent(host);
  kill(restic, 'SIGCONT');
  await untilRestore(stack, 'survivor', ({ stage, finishedAt }) => stage === 'openSnapshot' || !!finishedAt);
  await killHost(stack, host);
  await startHost(stack, host);
  expect(await untilRestore(stack, 'survivor')).toMatchObject({ state: 'Succeeded' });
  await db.ready();
  expect(await readBooks(db)).toEqual(saved);
  expect(await inspectBank(db)).toEqual(soundBank(db));
  expect(resticProcesses(stack, 'restore')).toEqual([]);
});

test('a restore waits for the host of a whole shard, and uses another once it is declared lost', async () => {
  await changeBooks();
  await killHost(stack, host);
  await db.stack.until(async () => (await db.status()).phase !== 'Ready', 'the shard is down');
  await request('elsewhere');
  await untilRestore(stack, 'elsewhere', ({ message = '' }) =>
    message.includes(`no member of bank-s1 is reachable; start the agent on ${host}`),
  );
  await stack.run('host', 'lost', host, '--yes');
  expect(await untilRestore(stack, 'elsewhere')).toMatchObject({ state: 'Succeeded' });
  await db.ready();
  expect(await readBooks(db)).toEqual(saved);
  expect(await inspectBank(db)).toEqual(soundBank(db));
});
