// @module-tag archive
// @module-tag backup
/** Removes shards with the command line, during other work. `BELAY_TEST_ARCHIVE=0` uses PBM. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { type Books, bankSpec, openBank, readBooks } from '../../support/bank.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { Database, type Fields } from '../../support/database.ts';
import { killHost, startHost, storedOn } from '../../support/hosts.ts';
import { runRestore } from '../../support/longLived/restores.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

vi.stubEnv('BELAY_TEST_ARCHIVE', process.env['BELAY_TEST_ARCHIVE'] ?? '1');

const version = MONGODB;
const SPEC = { ...bankSpec(1), version, shardCount: 3, placement: { hosts: ['db3'] } };
const maintenance = { interruption: 'Allowed', shardRemoval: 'Allowed' };

let stack: Stack;
let db: Database;
let backups: Backups;
let books: Books;

async function belay(command: string, fields: Fields): Promise<string> {
  const { out, err } = await stack.belay([command, '-f', '-'], JSON.stringify(db.document(fields)));
  return (out + err).replace(/\s+/g, ' ');
}

const shards = async (): Promise<string[]> =>
  (await db.command({ listShards: 1 }))['shards']
    .map(({ _id, draining }: Fields) => `${_id}${draining ? ' draining' : ''}`)
    .sort();
const untilShards = (...expected: string[]): Promise<void> =>
  expect.poll(shards, { timeout: stack.patience, interval: 1_000 }).toEqual(expected);

/** A window that begins in six hours holds the chunks where they are. */
function holdChunks(held: boolean): Promise<unknown> {
  const [start, stop] = [6, 7].map((hours) => `${(new Date().getHours() + hours) % 24}:00`);
  const update = { [held ? '$set' : '$unset']: { activeWindow: { start, stop } } };
  return withDeployment(db, ({ client }) =>
    client
      .db('config')
      .collection<{ _id: string }>('settings')
      .updateOne({ _id: 'balancer' }, update, { upsert: true }),
  );
}

beforeAll(async () => {
  stack = await startWithPassword([]);
  for (const host of ['db1', 'db3']) await startHost(stack, host);
  db = await Database.create(stack, 'bank', SPEC);
  backups = new Backups(db);
  await openBank(db);
  await holdChunks(true);
  books = await readBooks(db);
  await db.apply(snapshotPolicy('disk', true));
  await nextBackup(db);
});
afterAll(() => stack?.stop());

test('a removal needs permission and the balancer', async () => {
  expect(await belay('apply', { shardCount: 1 })).toContain('spec.maintenance.shardRemoval: Allowed');
  expect(await belay('plan', { shardCount: 1, maintenance })).toMatch(
    /drain shard bank-s2.*remove shard bank-s1.*delete volume/,
  );
  await stack.run('balancer', 'off', 'bank');
  await db.apply({ shardCount: 1, maintenance });
  expect(await db.blocked('CannotRemoveShard')).toContain('belay balancer on bank');
  await stack.run('balancer', 'on', 'bank');
  await untilShards('bank-s0', 'bank-s1 draining', 'bank-s2 draining');
});

test('a snapshot of the drain restores in place, and the drain starts again', async () => {
  await backups.take('during', { type: 'snapshot' });
  await runRestore(stack, 'back', 'create', 'bank', '--backup', 'during');
  await untilShards('bank-s0', 'bank-s1 draining', 'bank-s2 draining');
  await backups.untilSummary(({ pitr, running }) => pitr === 'Running' && running === undefined);
});

test('two shards are removed although a member is dead, once the restore cannot be undone', async () => {
  const memberConfig = [{}, { votes: 0, priority: 0 }];
  await db.apply({
    placement: { hosts: ['db1'] },
    shardOverrides: [{ shardIndexes: [1], members: 2, memberConfig }],
  });
  await db.member({ name: 'bank-s1-1', state: 'SECONDARY' });
  await killHost(stack, 'db1');
  await db.apply({ placement: SPEC.placement });
  await holdChunks(false);
  await expect
    .poll(() => stack.run('describe', 'mongodb', 'bank'), { timeout: stack.patience, interval: 3_000 })
    .toMatch(/undo\s+of\s+restore\s+back/);
  await stack.run('delete', 'restores', 'back', '--yes');
  await db.ready();
  expect(await shards()).toEqual(['bank-s0']);
  expect(await readBooks(db)).toEqual(books);
});

test('the shard returns with new members when the old ones are gone', async () => {
  await db.apply({ shardCount: 2, shardOverrides: [] });
  await backups.untilDatabase(({ now }) => now === 'bank-s1 will be added when bank-s1-1 has been removed');
  await startHost(stack, 'db1');
  await db.ready();
  expect(storedOn(stack, 'db1', 'volumes')).toEqual([]);
  expect(await db.members({ replicaSet: 'bank-s1' })).toMatchObject([{ name: 'bank-s1-2' }]);
});
