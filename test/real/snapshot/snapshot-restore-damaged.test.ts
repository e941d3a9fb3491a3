// @module-tag restore
/** Snapshot restores onto a damaged replica set on three hosts. The tests build on each other. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, range, restore, restoreDocument, untilRestore } from '../../support/restores.ts';
import { initialSyncs } from '../../support/snapshotRestores.ts';
import { resticProcesses } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3'];
const BACKED_UP = { 'shop.orders': range(100) };
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithoutPbm([]);
  await Promise.all(HOSTS.map((host) => startHost(stack, host)));
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB,
    ...ON_DEMAND,
  });
  await insert(db, 'shop.orders', range(100));
  await new Backups(db).take('first', { type: 'snapshot' });
});
afterAll(() => stack?.stop());

const volumeOf = (host: string): string => globSync(`${stack.agentDir(host)}/volumes/*`)[0] as string;

test('one host is dead and another dies while it prepares; both join later', async () => {
  await insert(db, 'shop.orders', [100]);
  await killHost(stack, 'db3');
  await stack.apply(restoreDocument(db, 'alone', { backup: 'first' }));
  await stack.until(() => resticProcesses(stack, 'restore').length > 0, 'restic runs');
  await killHost(stack, 'db2');
  expect(await untilRestore(stack, 'alone')).toMatchObject({
    state: 'Succeeded',
    message: expect.stringMatching(/joins by initial sync.*joins by initial sync/),
  });
  await insert(db, 'shop.later', [1]);
  await Promise.all(['db2', 'db3'].map((host) => startHost(stack, host)));
  expect(await db.ready()).toMatchObject({ readyMembers: 3 });
  expect(await contents(db)).toEqual({ ...BACKED_UP, 'shop.later': [1] });
});

test('corrupt, emptied and deleted volumes are all seeded', async () => {
  const login = await db.login();
  for (const host of HOSTS) await killHost(stack, host);
  const corrupt = volumeOf('db1');
  writeFileSync(`${corrupt}/data/WiredTiger.wt`, 'corrupt');
  rmSync(`${volumeOf('db2')}/data`, { recursive: true });
  rmSync(volumeOf('db3'), { recursive: true });
  await Promise.all(HOSTS.map((host) => startHost(stack, host)));
  await restore(db, 'rebuild', { backup: 'first' });
  expect(await contents(db, 'orders-app')).toEqual(BACKED_UP);
  expect(await db.login()).toEqual(login);
  expect(await initialSyncs(db)).toEqual([0, 0, 0]);
  const kept = globSync(`${corrupt}/kept/*/WiredTiger.wt`).map((file) => readFileSync(file, 'latin1'));
  expect(kept.includes('corrupt')).toBe(true);
});

test('when all hosts are lost, new members on other hosts are seeded', async () => {
  for (const host of HOSTS) await killHost(stack, host);
  await Promise.all(['db4', 'db5', 'db6'].map((host) => startHost(stack, host)));
  for (const host of HOSTS) await stack.run('host', 'lost', host, '--yes');
  await restore(db, 'elsewhere', { backup: 'first' });
  expect(await contents(db, 'orders-app')).toEqual(BACKED_UP);
  expect(await initialSyncs(db)).toEqual([0, 0, 0]);
});
