// @module-tag restore
// @module-tag sharding
/** The schedules and ranges of a sharded cluster's snapshots, while the cluster changes. The tests build on each other. */

import { globSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { Backup } from '../../../src/model/index.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { Backups } from '../../support/backups.ts';
import { type Books, bankSpec, nextSecond, openBank, readBooks, transfer } from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database, type Fields } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { clone, restoreDocument } from '../../support/restores.ts';
import { nextBackup, startWithPassword } from '../../support/snapshotRestores.ts';
import { checkRepository, SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const ADDED = 'a shard was added';
const RESHARDED = 'a collection of bank was resharded or moved, which no restore can replay';
const REMOVED = 'a shard was removed';
let stack: Stack;
let db: Database;
let backups: Backups;
/** The snapshots of two shards and of three. */
let [kept, wider] = ['', ''];
let time: string;
let books: Books;
const ended: BackupStatus[] = [];

const policy = (cron: string) => ({
  backup: {
    storage: 'disk',
    pitr: { enabled: true, oplogSpan: '5s' },
    schedules: [{ name: 'often', cron, keep: 1, ...SNAPSHOT }, ...PBM_SCHEDULES],
  },
});
const RARE = policy('0 0 29 2 *');

const change = (): Promise<void> => db.withClient((client) => transfer(client, 1, 101), 'databaseAdmin');
const refusal = (spec: Fields): Promise<unknown> =>
  stack.apply(restoreDocument(db, 'back', spec)).catch((error) => JSON.stringify(error));
const continued = (name: string) => backups.until(name, (status) => status.restorableUntil !== undefined);
const listBackups = async (): Promise<readonly Backup[]> =>
  (await stack.server.api.get<{ items: Backup[] }>(objectPath('backups', 'default'))).items;

async function rangeEnd(name: string): Promise<BackupStatus> {
  const status = await backups.until(name, ({ rangeEndReason }) => rangeEndReason !== undefined);
  ended.push(status);
  return status;
}

beforeAll(async () => {
  stack = await startWithPassword();
  stack.patience *= 2;
  db = await Database.create(stack, 'bank', bankSpec(1));
  backups = new Backups(db);
  await openBank(db);
});
afterAll(() => stack?.stop());

test('a schedule keeps one snapshot, and only the oplog that follows it', async () => {
  await db.apply(RARE);
  const base = await nextBackup(db);
  const { destination = '' } = await continued(base);
  const firstChunks = ['cfg', 's0', 's1'].map(
    (set) => globSync(`${destination}/pbmPitr/bank-${set}/*/*`).sort()[0]!,
  );
  // A sharded snapshot keeps the oplog of the minute before it.
  await sleep(65_000);
  await db.apply(policy('* * * * *'));
  await stack.until(async () => {
    kept = (await listBackups()).find(({ spec }) => spec.schedule === 'often')?.metadata.name ?? '';
    return kept !== '';
  }, 'a scheduled snapshot');
  await db.apply(RARE);
  const { restoreTo } = await backups.finished(kept);
  await backups.gone(base);
  await stack.until(() => globSync(firstChunks).length === 0, 'the oplog of every replica set is pruned');
  // The files and the oplog of three replica sets.
  expect(globSync(`${destination}/restic/snapshots/*`)).toHaveLength(6);
  await checkRepository(stack, { type: 'filesystem', path: destination });
  await change();
  [time, books] = [await nextSecond(), await readBooks(db)];
  await change();
  await untilSaved(db, kept, time);
  expect((await backups.untilSummary(() => true)).restorable).toEqual([
    { from: restoreTo, to: expect.any(String) },
  ]);
});

test('a new shard ends the range, and the next base has it', async () => {
  await db.change({ shardCount: 3 });
  const { rangeEndReason, restorableUntil = '' } = await rangeEnd(kept);
  expect([rangeEndReason, restorableUntil >= time]).toEqual([ADDED, true]);
  wider = await nextBackup(db, Date.parse(restorableUntil));
  expect((await continued(wider)).snapshot?.parts).toHaveLength(4);
  expect(await refusal({ backup: kept })).toContain('clone it into a database with shardCount 2');
  expect((await backups.untilSummary(() => true)).restorable).toMatchObject([
    { endReason: ADDED, cloneOnly: true },
    expect.not.objectContaining({ cloneOnly: true }),
  ]);
});

test('resharding ends the range, and a snapshot waits for its end', async () => {
  const resharding = db
    .command({ reshardCollection: 'bank.indexed', key: { _id: 1, balance: 1 }, numInitialChunks: 1 })
    .catch(String);
  const { rangeEndReason, restorableUntil = '' } = await rangeEnd(wider);
  expect(rangeEndReason).toBe(RESHARDED);
  const pointInTime = new Date(Date.parse(restorableUntil) + 1000).toISOString();
  expect(await refusal({ backup: wider, pointInTime })).toContain(RESHARDED);
  await backups.request('later', SNAPSHOT);
  // The end of the range also starts a base backup, which can be first in the queue.
  const queued = await backups.until('later', ({ message = '' }) => /resharding|for backup /.test(message));
  const first = /for backup (\S+)/.exec(queued.message ?? '')?.[1] ?? 'later';
  await backups.until(first, ({ message = '' }) => message.includes('resharding'));
  await db.command({ abortReshardCollection: 'bank.indexed' });
  await resharding;
  expect(await backups.finished('later')).toMatchObject({ state: 'Succeeded' });
  expect((await continued('later')).rangeEndReason).toBeUndefined();
});

test('a shard that is removed by hand ends the range, and snapshots fail until it is added again', async () => {
  const remove = async (): Promise<boolean> =>
    (await db.command({ removeShard: 'bank-s2' }))['state'] === 'completed';
  await stack.until(remove, 'the shard is removed');
  const removedAt = Date.now();
  const first = await backups.until('later', ({ rangeEndReason }) => rangeEndReason !== undefined);
  expect(first.rangeEndReason).toBe(REMOVED);
  await backups.request('without', SNAPSHOT);
  expect(await backups.finished('without')).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/^bank-s2 is no longer a shard.*add it again with addShard/),
  });
  const { host, port } = await db.member({ replicaSet: 'bank-s2' });
  await db.command({ addShard: `bank-s2/${host}:${port}`, name: 'bank-s2' });
  await backups.take('again', SNAPSHOT);
  expect((await continued('again')).rangeEndReason).toBeUndefined();
  expect((await continued(kept)).restorableUntil).toBe(ended[0]?.restorableUntil);
  // The removed shard's last oplog chunk can arrive late and extend the range, but not past the removal.
  const { rangeEndReason, restorableUntil = '' } = await rangeEnd('later');
  expect([rangeEndReason, restorableUntil >= first.restorableUntil!]).toEqual([REMOVED, true]);
  expect(Date.parse(restorableUntil)).toBeLessThanOrEqual(removedAt);
});

test('an import finds the same ranges, and the pruned oplog still restores the kept snapshot', async () => {
  const { pbmName } = await backups.finished(kept);
  await stack.run('delete', 'mongodb', 'bank', '--yes', '--accept-loss', 'writes');
  for (const { metadata } of await listBackups())
    await stack.run('backup', 'delete', metadata.name, '--yes', '--keep-backups');
  await stack.run('backup', 'import', 'disk');
  const imported = await listBackups();
  for (const { pbmName, restoreTo, restorableUntil, rangeEndReason, snapshot } of ended)
    expect
      .soft(imported.find(({ status }) => status?.pbmName === pbmName)?.status)
      .toMatchObject({ restoreTo, restorableUntil, rangeEndReason, snapshot });
  const backup = imported.find(({ status }) => status?.pbmName === pbmName)?.metadata.name;
  const copy = await clone(stack, 'copy', { ...bankSpec(1), dataSource: { backup, pointInTime: time } });
  expect(await readBooks(copy)).toEqual(books);
});
