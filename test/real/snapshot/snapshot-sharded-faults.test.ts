// @module-tag restore
// @module-tag sharding
/** Snapshots of a sharded cluster with three members in each replica set, while its processes are killed. */
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import {
  type Books,
  bankSpec,
  inspectBank,
  nextSecond,
  openBank,
  readBooks,
  soundBank,
  TOTAL,
  underTransfers,
} from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { dataDirectoryOf } from '../../support/hosts.ts';
import { restoreDocument, untilRestore } from '../../support/restores.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import { lockedMembers, SNAPSHOT, suspendHold, suspendRestic } from '../../support/snapshots.ts';
import { commandOf, kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let backup: string;
let time: string;
let books: Books;

beforeAll(async () => {
  stack = await startWithPassword();
  stack.patience *= 2;
  db = await Database.create(stack, 'bank', bankSpec(3));
  backups = new Backups(db);
  await openBank(db);
  await underTransfers(db, async () => {
    await db.apply(snapshotPolicy('disk', true, '10s'));
    backup = await nextBackup(db);
    await db.commandOn(await db.member({ replicaSet: 'bank-s0', state: 'PRIMARY' }), { replSetStepDown: 30 });
    const before = (await readBooks(db)).documents['ledger']!.length;
    await stack.until(
      async () => (await readBooks(db)).documents['ledger']!.length > before + 10,
      'transfers after the election',
    );
    time = await nextSecond();
  });
  books = await readBooks(db, time);
  await untilSaved(db, backup, time);
}, 1_200_000);
afterAll(() => stack?.stop());

test('a time after an election is restored on every member, although restic and a member are killed meanwhile', async () => {
  await stack.apply(restoreDocument(db, 'back', { backup, pointInTime: time }));
  kill(await suspendRestic(stack, 'restore'));
  kill(db.pidOf(await db.member({ replicaSet: 'bank-s1', state: 'PRIMARY' }))!);
  expect(await untilRestore(stack, 'back')).toMatchObject({
    state: 'Succeeded',
    message: expect.not.stringContaining('initial sync'),
  });
  await db.ready();
  expect(books.total).toBe(TOTAL);
  expect(await readBooks(db)).toEqual(books);
  expect(await inspectBank(db)).toEqual(soundBank(db));
}, 1_200_000);

test("a snapshot fails and leaves no lock when a shard's member is killed", async () => {
  const name = 'killed';
  await db.ready();
  const before = await readBooks(db);
  const shards = (await db.members()).flatMap((member) =>
    member.name.startsWith('bank-s') ? db.pidOf(member)! : [],
  );
  const volumeOf = (pid: number): string => dirname(dataDirectoryOf(pid));
  await backups.request(name, SNAPSHOT);
  // The base backup that follows the restore may run first.
  await backups.untilSummary(({ running }) => running === name);
  const pass = await suspendHold(stack, shards.map(volumeOf));
  kill(shards.find((pid) => commandOf(pass).join().includes(volumeOf(pid)))!);
  kill(pass, 'SIGCONT');
  expect(await backups.finished(name)).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/^bank-s\d-\d: /),
  });
  await db.ready();
  expect(await lockedMembers(db, { state: 'SECONDARY' })).toBe(0);
  expect(await readBooks(db)).toEqual(before);
});

test('the next snapshot succeeds', async () => {
  expect((await backups.take('next', SNAPSHOT)).snapshot?.parts).toHaveLength(3);
});
