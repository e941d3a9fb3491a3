// @builds 8.0
/**
 * Logical backups that are taken under the busy workload restore exactly. Before MongoDB 8.0, it has no capped collections.
 * BELAY_SEEDS=20 runs that many seeds, from BELAY_SEED on.
 */

import { readFileSync } from 'node:fs';
import { type MongoClient, Timestamp } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { Backups } from '../../support/backups.ts';
import { BUSY_MEMBER, BusyWorkload } from '../../support/comparison/busy.ts';
import { EQUAL, restoreAndCompare, SEED } from '../../support/comparison/restores.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { ONE_MEMBER, PITR_ON_DISK, range, startWithDisk } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const COMPRESSIONS = ['none', 's2', 'lz4', 'snappy', 'zstd', 'gzip'];
const SEEDS = range(Number(process.env['BELAY_SEEDS'] ?? 1)).map((n) => SEED + n);
const version = MONGODB;
const SPEC = { ...ONE_MEMBER, ...BUSY_MEMBER, version, maintenance: { interruption: 'Allowed' } };

type Point = readonly [restore: Fields, expected: RecordedState];

let stack: Stack;
let client: MongoClient;
let backups: Backups;
let source: Database;
let copy: Database;

beforeAll(async () => {
  stack = await startWithDisk();
  [source, copy] = await Promise.all([
    Database.create(stack, 'source', { ...SPEC, ...PITR_ON_DISK }),
    Database.create(stack, 'copy', SPEC),
  ]);
  [backups, client] = [new Backups(source), await stack.connect('source', 'backup')];
  await backups.untilSummary(({ restorable }) => restorable.length > 0);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const secondOf = (time = ''): number => Date.parse(time) / SECOND;

/** Returns the status once it offers three times or more. */
async function backUp(name: string, seed: number): Promise<BackupStatus> {
  await backups.take(name, { compression: COMPRESSIONS[seed % COMPRESSIONS.length] });
  return backups.until(
    name,
    (status) =>
      secondOf(status.restorableUntil) > secondOf(status.restoreTo) + 2 || 'rangeEndReason' in status,
  );
}

function lastWriteOf({ destination, pbmName }: BackupStatus): Timestamp {
  const { last_write_ts: ts } = JSON.parse(readFileSync(`${destination}/${pbmName}.pbm.json`, 'utf8'));
  return new Timestamp({ t: ts.T, i: ts.I });
}

async function pointsOf(workload: BusyWorkload, backup: string, status: BackupStatus): Promise<Point[]> {
  const t = secondOf(status.restorableUntil);
  return [
    [{ backup }, await workload.stateAt(lastWriteOf(status))],
    [{ backup, pointInTime: status.restorableUntil }, await workload.stateAt(new Timestamp({ t, i: 0 }))],
  ];
}

const points = new Map<number, readonly Point[]>();

test.for(SEEDS)('seed %i: the backup succeeds and offers a range', async (seed) => {
  const [name, workload] = [`seed-${seed}`, await BusyWorkload.create(client, seed)];
  const status = await workload.during(backUp(name, seed));
  expect(status.problem ?? status.rangeEndReason).toBeUndefined();
  points.set(seed, await pointsOf(workload, name, status));
});

test.for(SEEDS)('seed %i: the backup, and the last time of its range, equal the source', async (seed) => {
  // With large entries in the oplog, a slice every three seconds costs half a core even without writes.
  await source.change({ backup: { ...PITR_ON_DISK.backup, pitr: { enabled: true, oplogSpan: '1h' } } });
  for (const [spec, expected] of points.get(seed)!)
    expect(await restoreAndCompare(copy, { ...spec, keepFor: '1s' }, expected), JSON.stringify(spec)).toEqual(
      EQUAL,
    );
});
