// @module-tag restore
// @module-tag sharding
/** The busy workload on two shards with a recovery window. `BELAY_TEST_VERSION` chooses the release. */
import { Timestamp } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { BUSY_MEMBER, BusyWorkload } from '../../support/comparison/busy.ts';
import { EQUAL, restoreAndCompare, SEED } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';

const secondOf = (time = ''): number => Date.parse(time) / SECOND;

test('the first and the last time after a snapshot under writes equal the source', async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'shop', {
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...BUSY_MEMBER,
    ...windowPolicy(),
  });
  await nextBackup(db);
  const backups = new Backups(db);
  const points = await db.withClient(async (client) => {
    const workload = await BusyWorkload.create(client, SEED);
    // Sharding `report` keeps $out from replacing it, after which a router could not read its earlier state.
    for (const name of ['one', 'two', 'report'])
      await client.db('admin').command({ shardCollection: `shop.${name}`, key: { _id: 'hashed' } });
    const { restoreTo, restorableUntil } = await workload.during(
      backups
        .take('busy', SNAPSHOT)
        .then(() =>
          backups.until(
            'busy',
            (status) => secondOf(status.restorableUntil) > secondOf(status.restoreTo) + 10,
          ),
        ),
    );
    return Promise.all(
      [secondOf(restoreTo) + 1, secondOf(restorableUntil)].map(async (t) => ({
        pointInTime: new Date(t * SECOND).toISOString(),
        expected: await workload.stateAt(new Timestamp({ t, i: 0 })),
      })),
    );
  }, 'backup');
  expect(points[0]?.expected).not.toEqual(points[1]?.expected);
  for (const { pointInTime, expected } of points)
    expect(await restoreAndCompare(db, { backup: 'busy', pointInTime }, expected)).toEqual(EQUAL);
}, 900_000);
