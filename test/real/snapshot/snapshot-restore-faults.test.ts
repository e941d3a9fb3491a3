// @module-tag restore
/** Snapshot restores that fail, are cancelled or are interrupted, on a standalone. The tests build on each other. */
import { chmodSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, range, restoreDocument, untilRestore } from '../../support/restores.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';
import { applyPassword, forcePassword, resticProcesses } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

const CURRENT = { 'shop.orders': range(101) };
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'orders', {
    type: 'Standalone',
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...ON_DEMAND,
  });
  await insert(db, 'shop.orders', range(100));
  await new Backups(db).take('first', { type: 'snapshot' });
  await insert(db, 'shop.orders', [100]);
});
afterAll(() => stack?.stop());

const request = (name: string): Promise<unknown> =>
  stack.apply(restoreDocument(db, name, { backup: 'first' }));
const spare = () => expect.poll(() => spareDirectories(stack), { timeout: stack.patience });

/** Waits until restic restores files, and stops it there. */
async function stopRestic(except?: number): Promise<number> {
  const find = (): number | undefined => resticProcesses(stack, 'restore').find((pid) => pid !== except);
  await expect.poll(find, { timeout: stack.patience, interval: 20 }).toBeDefined();
  const pid = find() as number;
  kill(pid, 'SIGSTOP');
  return pid;
}

async function expectUntouched(work: () => Promise<unknown>): Promise<void> {
  const { pid } = await db.command({ serverStatus: 1 });
  await work();
  await db.ready();
  expect(await db.command({ serverStatus: 1 })).toMatchObject({ pid });
  expect(await contents(db)).toEqual(CURRENT);
  await spare().toEqual([]);
}

test('a missing password is refused, and a wrong one fails before the data is touched', () =>
  expectUntouched(async () => {
    await forcePassword(stack, 'wrong');
    await request('wrong');
    expect(await untilRestore(stack, 'wrong')).toMatchObject({
      state: 'Failed',
      message: expect.stringMatching(/password.*no data was changed/),
    });
    const { spec, ...storage } = JSON.parse(await stack.run('get', 'backupstorage', 'disk', '-o', 'json'));
    const document = { ...storage, metadata: { name: 'disk' }, status: undefined };
    const encryption = { passwordSecretKeyRef: { name: 'none' } };
    await expect(stack.apply({ ...document, spec: { ...spec, encryption } })).rejects.toThrow(
      'would have none',
    );
    await applyPassword(stack);
  }));

test('a damaged pack fails before the data is touched', () =>
  expectUntouched(async () => {
    const packs = globSync(`${stack.dir}/backups/**/restic/data/*/*`);
    const [pack = ''] = packs.sort((a, b) => statSync(b).size - statSync(a).size);
    const content = readFileSync(pack);
    chmodSync(pack, 0o600);
    writeFileSync(pack, Buffer.from(content).fill(0, 0, content.length >> 1));
    await request('damaged');
    const status = await untilRestore(stack, 'damaged');
    writeFileSync(pack, content);
    expect(status).toMatchObject({
      state: 'Failed',
      message: expect.stringContaining('no data was changed'),
    });
  }));

test('deleting the Restore cancels its preparation', () =>
  expectUntouched(async () => {
    await request('cancelled');
    const restic = await stopRestic();
    await untilRestore(stack, 'cancelled', ({ stage }) => stage === 'prepareData');
    await stack.run('delete', 'restore', 'cancelled', '--yes');
    kill(restic, 'SIGCONT');
    await stack.until(() => resticProcesses(stack, 'restore').length === 0, 'restic has ended');
  }));

test('prepared data that does not start is rolled back', async () => {
  await request('broken');
  const restic = await stopRestic();
  await db.apply({ paused: true });
  await db.blocked('Paused');
  kill(restic, 'SIGCONT');
  const prepared = (): readonly string[] =>
    globSync(`${stack.agentDir()}/volumes/*/kept/[0-9]*/WiredTiger.wt`);
  await stack.until(() => prepared().length === 1, 'the prepared directory');
  writeFileSync(prepared()[0] as string, 'corrupt');
  await db.apply({ paused: false });
  expect(await untilRestore(stack, 'broken')).toMatchObject({ state: 'Failed', rolledBack: true });
  await expectUntouched(async () => {});
});

test('a restore survives the death of restic, the agent and the control plane', async () => {
  const restartAgent = async (): Promise<void> => {
    await killChild(stack.agents.get('local'));
    await stack.startAgent('local');
  };
  await request('survivor');
  const first = await stopRestic();
  kill(first);
  const second = await stopRestic(first);
  await restartAgent();
  kill(second, 'SIGCONT');
  await stopRestic(second).then((pid) => kill(pid, 'SIGCONT'));
  await crashControlPlane(stack);
  await untilRestore(stack, 'survivor', ({ stage, finishedAt }) => stage === 'openSnapshot' || !!finishedAt);
  await Promise.all([killChild(stack.agents.get('local')), crashControlPlane(stack)]);
  await restartAgent();
  expect(await untilRestore(stack, 'survivor')).toMatchObject({ state: 'Succeeded' });
  await db.ready();
  expect(await contents(db)).toEqual({ 'shop.orders': range(100) });
  expect(resticProcesses(stack, 'restore')).toEqual([]);
  await stack.run('restore', 'undo', 'survivor', '--previous-data', 'discard', '--yes');
  await expectUntouched(async () => {});
});
