// @builds 8.0
/** The seeded comparison on logical backups. Its workload has the command `bulkWrite`, which needs MongoDB 8.0. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, SEED, stateOf, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { backUp, ONE_MEMBER, PITR_ON_DISK, startWithDisk } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, resources: { memory: '4Gi' } };
let stack: Stack;
let client: MongoClient;
let copy: Database;
let workload: Workload;
const moments = {} as Record<'middle' | 'last', Moment>;

beforeAll(async () => {
  stack = await startWithDisk();
  // PBM needs about three minutes to replay the workload on a debug build.
  stack.patience = 8 * MINUTE;
  let source: Database;
  [source, copy] = await Promise.all([
    Database.create(stack, 'source', { ...SPEC, ...PITR_ON_DISK }),
    Database.create(stack, 'copy', SPEC),
  ]);
  // PBM starts saving the oplog from the newest backup, so it must have started before the next one is taken.
  await new Backups(source).untilSummary(({ restorable }) => restorable.length > 0);
  client = await stack.connect('source', 'backup');
  workload = new Workload(client, SEED);
  await workload.round();
  await backUp(source, 'idle');
  await workload.round(async (done) => {
    if (done === 20 + ((SEED * 37) % 60)) moments.middle = await workload.moment();
  });
  moments.last = await workload.moment();
  await client.db('shop').dropDatabase();
  await untilSaved(source, 'idle', moments.last.time);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(workload.log.join('\n'))));

test('the server accepted every operation', () => {
  expect([...workload.rejected]).toEqual([]);
});

test('the oplog after a backup gives the last state', async () => {
  const { time, state } = moments.last;
  expect(await restoreAndCompare(copy, { backup: 'idle', pointInTime: time }, state)).toEqual(EQUAL);
});

test('one database returns to an earlier moment, and the others do not change', async () => {
  const { time, state } = moments.middle;
  const expected = Object.fromEntries([
    ...Object.entries(await stateOf(copy)).filter(([key]) => !key.startsWith('shop.')),
    ...Object.entries(state).filter(([key]) => key.startsWith('shop.')),
  ]);
  expect(
    await restoreAndCompare(
      copy,
      { backup: 'idle', pointInTime: time, namespaces: ['shop.*'], previousData: 'Discard' },
      expected,
    ),
  ).toEqual(EQUAL);
});
