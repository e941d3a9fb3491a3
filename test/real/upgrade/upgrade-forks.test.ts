// @module-tag health
/** Opens what Belay 0.8.0 added to the stored data: schema 7 with its task results, a fork, and abandoned writes. The tests run in order. */
import { globSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { problemsWith } from '../../support/integrity.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, insert } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let beforeFork: string;

async function untilArchived(): Promise<string> {
  const now = await nextSecond();
  await backups.untilArchived(({ restorable }) =>
    restorable.some(({ to }) => Date.parse(to) > Date.parse(now)),
  );
  return now;
}

/** Waits until the status names so many directories of abandoned writes, and returns the contents of their files by path. */
async function abandonedFiles(count: number): Promise<Record<string, string>> {
  const status = await backups.untilDatabase(
    (status) => problemsWith(status, 'AbandonedWrites').length === count,
  );
  const files = problemsWith(status, 'AbandonedWrites').flatMap(({ details }) =>
    globSync(`${details?.path}/*/*.bson`),
  );
  return Object.fromEntries(files.map((file) => [file, readFileSync(file, 'latin1')]));
}

beforeAll(async () => {
  const [executable, env] = await Promise.all([installRelease('0.8.0'), resticEnvironment()]);
  stack = await Stack.start({ executable, env, agents: [] });
  stack.patience *= 2;
  await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  db = await Database.create(stack, 'shop', { type: 'ReplicaSet', members: 3, ...windowPolicy() });
  backups = new Backups(db);
  await untilArchived();
  await stack.run('backup', 'drill', 'shop');
  await insert(db, 'shop.orders', [1]);
  beforeFork = await untilArchived();

  const { hostName: survivor = '' } = await db.member({ state: 'SECONDARY' });
  const lost = ['db1', 'db2', 'db3'].filter((host) => host !== survivor);
  await killHost(stack, survivor);
  await insert(db, 'shop.orders', [2]);
  await untilArchived();
  await Promise.all(lost.map((host) => killHost(stack, host)));
  await startHost(stack, survivor);
  await db.blocked('QuorumLost');
  await db.operate({ type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' });
  await insert(db, 'shop.orders', [3]);
  await abandonedFiles(1);
  await startHost(stack, lost[0]!);
});
afterAll(() => stack?.stop());

test('the upgrade keeps the files and the result of the drill, and the last lost member returns afterwards', async () => {
  const files = await abandonedFiles(2);
  const { drills } = await backups.untilDatabase(({ drills }) => drills?.lastProven !== undefined);
  await stack.upgrade();
  const later = await abandonedFiles(3);
  expect(later).toMatchObject(files);
  const documents = Object.keys(later).flatMap((file) => (file.includes('/shop.orders/') ? later[file] : []));
  expect(documents).toEqual([expect.stringContaining('_id'), documents[0]]);
  expect((await db.ready()).drills).toEqual(drills);
  expect(await contents(db)).toEqual({ 'shop.orders': [1, 3] });
});

test('the times before and after the fork restore, without the abandoned write', async () => {
  const afterFork = await untilArchived();
  for (const [name, time, orders] of [
    ['before', beforeFork, [1]],
    ['after', afterFork, [1, 3]],
  ] as const) {
    await stack.run('restore', 'clone', 'shop', name, '--time', time, '--members', '1');
    expect(await contents(new Database(stack, name, {}))).toEqual({ 'shop.orders': orders });
  }
});
