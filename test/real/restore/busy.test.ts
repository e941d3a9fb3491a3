// @builds 8.0
/**
 * Backups that are taken under the busy workload restore exactly. Before MongoDB 8.0, it has no capped collections.
 * BELAY_SEEDS=20 runs that many seeds, from BELAY_SEED on.
 */

import { readFileSync } from 'node:fs';
import { type MongoClient, Timestamp } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { Backups } from '../../support/backups.ts';
import { BUSY_MEMBER, BusyWorkload } from '../../support/comparison/busy.ts';
import { EQUAL, restoreAndCompare, SEED } from '../../support/comparison/restores.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { usesArchive } from '../../support/pbm.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const TYPES = usesArchive() ? ['snapshot'] : ['snapshot', 'logical'];
const COMPRESSIONS = ['none', 's2', 'lz4', 'snappy', 'zstd', 'gzip'];
const SEEDS = range(Number(process.env['BELAY_SEEDS'] ?? 1)).map((n) => SEED + n);
const version = MONGODB;
const SPEC = { ...ONE_MEMBER, ...BUSY_MEMBER, version, maintenance: { interruption: 'Allowed' } };

type Point = readonly [restore: Fields, expected: RecordedState];

let stack: Stack;
let client: MongoClient;
let backups: Backups;
let source: Database;
let copies: readonly Database[];

beforeAll(async () => {
  stack = await startWithPassword();
  [source, ...copies] = await Promise.all([
    Database.create(stack, 'source', { ...SPEC, ...snapshotPolicy('disk', true) }),
    ...TYPES.map((type) => Database.create(stack, type, SPEC)),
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
async function backUp(type: string, seed: number): Promise<BackupStatus> {
  const compression = type === 'logical' && { compression: COMPRESSIONS[seed % COMPRESSIONS.length] };
  await backups.take(`${type}-${seed}`, { type, ...compression });
  return backups.until(
    `${type}-${seed}`,
    (status) =>
      secondOf(status.restorableUntil) > secondOf(status.restoreTo) + 2 || 'rangeEndReason' in status,
  );
}

function lastWriteOf({ destination, pbmName, snapshot }: BackupStatus): Timestamp {
  const file = `${destination}/${pbmName}.${snapshot ? 'snapshot' : 'pbm'}.json`;
  const { lastWrite, last_write_ts: ts } = JSON.parse(readFileSync(file, 'utf8'));
  return new Timestamp(snapshot ? { t: lastWrite.seconds, i: lastWrite.increment } : { t: ts.T, i: ts.I });
}

async function pointsOf(workload: BusyWorkload, backup: string, status: BackupStatus): Promise<Point[]> {
  const [first, last] = [secondOf(status.restoreTo) + 1, secondOf(status.restorableUntil)];
  const points: Point[] = [[{ backup }, await workload.stateAt(lastWriteOf(status))]];
  for (const t of [first, last])
    points.push([
      { backup, pointInTime: new Date(t * SECOND).toISOString() },
      await workload.stateAt(new Timestamp({ t, i: 0 })),
    ]);
  return points;
}

const points = new Map<string, readonly Point[]>();

test.for(SEEDS)('seed %i: each backup succeeds and offers a range', async (seed) => {
  const workload = await BusyWorkload.create(client, seed);
  for (const type of TYPES) {
    const status = await workload.during(backUp(type, seed));
    expect(status.problem ?? status.rangeEndReason).toBeUndefined();
    points.set(`${type}-${seed}`, await pointsOf(workload, `${type}-${seed}`, status));
  }
});

describe.each(SEEDS)('seed %i', (seed) => {
  // With large entries in the oplog, a slice every three seconds costs half a core even without writes.
  beforeAll(() => source.change(snapshotPolicy('disk', true, '1h')));

  test.concurrent.for(TYPES)(
    'a %s backup, and the first and the last time of its range, equal the source',
    async (type, { expect }) => {
      const copy = copies.find(({ name }) => name === type)!;
      for (const [spec, expected] of points.get(`${type}-${seed}`)!)
        expect(
          await restoreAndCompare(copy, { ...spec, keepFor: '1s' }, expected),
          JSON.stringify(spec),
        ).toEqual(EQUAL);
    },
  );
});
