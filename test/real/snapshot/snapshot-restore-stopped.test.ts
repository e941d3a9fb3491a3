// @module-tag restore
// @module-tag archive
/** Restores with a recovery window: members that are suspended or slow to stop, the safety snapshot, and an upgrade. */
import { spawn } from 'node:child_process';
import { globSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isSuspended } from '../../../src/system/procfs.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { archivedTime } from '../../support/archiveDamage.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { startHost } from '../../support/hosts.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  restore,
  restoreDocument,
  untilRestore,
} from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backup: string;

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  await startHost(stack, 'db1');
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  backup = await nextBackup(db);
});
afterAll(() => stack?.stop());

async function planOf(database: string, snapshot: string): Promise<string> {
  const { out, err } = await stack.belay(['restore', 'create', database, '--backup', snapshot, '--plan']);
  return out + err;
}

/** Starts a restore, and pauses mongod once its shutdown has begun. An idle mongod can be gone first, so this may try again. */
async function restoreWithPausedShutdown(attempt = 1): Promise<{ name: string; pid: number }> {
  await new Backups(db).condition('Configured');
  const [name, pid] = [`slow-${attempt}`, db.pidOf(await db.member({})) ?? Number.NaN];
  const [log = ''] = globSync(`${stack.agentDir('db1')}/services/*/mongod.log`);
  const tail = spawn('tail', ['--lines=0', '--follow', log], { timeout: stack.patience });
  await stack.apply(restoreDocument(db, name, { backup }));
  for await (const line of createInterface({ input: tail.stdout }))
    if (line.includes('Terminating via shutdown command')) break;
  kill(pid, 'SIGSTOP');
  tail.kill();
  // The agent continues the process once, when it sends SIGTERM.
  const pausing = setInterval(() => kill(pid, 'SIGSTOP'), 2);
  await sleep(20_000).finally(() => clearInterval(pausing));
  if (isSuspended(pid)) return { name, pid };
  expect(attempt, 'attempts to pause the shutdown').toBeLessThan(4);
  await untilRestore(stack, name);
  return restoreWithPausedShutdown(attempt + 1);
}

test('a restore of a suspended database waits until it has resumed, and can be undone', async () => {
  await insert(db, 'shop.orders', [1]);
  await stack.run('suspend', 'shop');
  const plan = await planOf('shop', backup);
  expect(plan).toMatch(/prepare the data beside.*it can be undone for/s);
  expect(plan).not.toMatch(/only if|unprotected|may be missing/);
  await stack.apply(restoreDocument(db, 'suspended', { backup }));
  await stack.run('resume', 'shop');
  expect(await untilRestore(stack, 'suspended')).toMatchObject({
    state: 'Succeeded',
    undoUntil: expect.any(String),
    message: expect.not.stringMatching(/only if|warning/),
  });
  expect(JSON.stringify(await db.journal())).toContain('prepareData');
  await stack.run('restore', 'undo', 'suspended', '--yes');
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});

test('a restore waits for a shutdown that hangs, and raises an alert whose remedy ends it', async () => {
  const receiver = await addReceiver(stack);
  const { name, pid } = await restoreWithPausedShutdown();
  try {
    await sleep(115_000);
    expect(await untilRestore(stack, name, () => true)).toMatchObject({
      state: 'Running',
      message: expect.stringContaining('shop-0 is still stopping'),
    });
    await stack.until(() => alertsOf(receiver, 'NotWritable').length > 0, 'the alert');
    const alert = receiver.requests
      .flatMap(({ body }) => body.alerts)
      .find(({ type }) => type === 'NotWritable');
    expect(alert?.message).toMatch(/has kept shop down.*shop-0 is/);
    expect(alert?.remedies.map(({ command }) => command)).toContain(
      'belay restart shop --member shop-0 -n default',
    );
    await stack.run('restart', 'shop', '--member', 'shop-0');
    expect(stack.mongods()).not.toContain(pid);
  } finally {
    kill(pid, 'SIGCONT');
  }
  expect(await untilRestore(stack, name)).toMatchObject({ state: 'Succeeded' });
  expect(await contents(db)).toEqual({});
});

test('prepared data that does not start is rolled back from a safety snapshot', async () => {
  await new Backups(db).condition('Configured');
  await insert(db, 'shop.marks', [1]);
  await stack.apply(restoreDocument(db, 'broken', { backup, previousData: 'Backup' }));
  await untilRestore(stack, 'broken', ({ stage }) => stage === 'takeSafetyBackup');
  for (const file of globSync(`${stack.agentDir('db1')}/volumes/*/kept/[0-9]*/WiredTiger.wt`))
    writeFileSync(file, 'corrupt');
  const { state, message } = await untilRestore(stack, 'broken');
  expect([state, message]).toEqual(['Failed', expect.stringContaining('rolled back to the previous data')]);
  await db.ready();
  // Unlike the system users, the application would notice a write block.
  await db.withClient((client) =>
    client.db('shop').collection<{ _id: number }>('marks').insertOne({ _id: 2 }),
  );
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2] });
});

test('a restore is undone from its safety snapshot', async () => {
  await restore(db, 'back', { backup, previousData: 'Backup' });
  expect((await untilRestore(stack, 'back')).message).not.toContain('not encrypted');
  expect(await contents(db)).toEqual({});
  await restore(db, 'undo', { undo: 'back' });
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2] });
});

test('after an upgrade and new passwords, a time is restored in place with its own FCV', async () => {
  await new Backups(db).take('older', SNAPSHOT);
  await insert(db, 'shop.marks', [3]);
  const pointInTime = await archivedTime(db, 'older');
  await insert(db, 'shop.marks', [4]);
  await db.change({ version: MONGODB_8 });
  await db.operate({ type: 'RotateUsers' });
  await restore(db, 'upgraded', { backup: 'older', pointInTime });
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2, 3] });
  expect(await db.fcvs()).toEqual(['7.0']);
});
