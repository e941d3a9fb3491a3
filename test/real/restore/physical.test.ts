/** Physical restores of the long-lived replica set, with its three members. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Backup } from '../../../src/model/kinds/backup.ts';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { nextSecond } from '../../support/bank.ts';
import { unexplained } from '../../support/comparison/compare.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { dumpOf, SPECS } from '../../support/longLived/database.ts';
import { age, changeAgain, changeOnce, workQueue } from '../../support/longLived/history.ts';
import { mongodOptions } from '../../support/longLived/options.ts';
import {
  dumpAfterRestore,
  keptSettings,
  RESET_TO_SPEC,
  runRestore,
} from '../../support/longLived/restores.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { writePhysicalBackup } from '../../support/physicalBackup.ts';
import { backUp, PITR_ON_DISK, startWithDisk } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const version = MONGODB;
let stack: Stack;
let db: Database;
/** The first has a custom default write concern, and the second has `majority`. */
let backups: readonly string[];
let time: string;
let atTime: RecordedState;

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'aged', {
    ...SPECS.ReplicaSet,
    version,
    additionalMongodConfig: mongodOptions(version),
  });
  await withDeployment(db, age);
  await db.apply(PITR_ON_DISK);
  const logical = await nextBackup(db);
  // PBM begins to save the oplog from the newest backup, which must not be the second.
  await untilSaved(db, logical, await nextSecond());
  // The first dump creates a collection, and PBM's replay would create it without the members' WiredTiger options.
  await dumpOf(db);
  await withDeployment(db, async (deployment) => {
    const [admin, hidden] = [deployment.client.db('admin'), deployment.sets[0]!.members[1]!.client];
    await writePhysicalBackup(db, hidden, logical);
    await changeOnce(deployment);
    await admin.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 'majority', wtimeout: 50_000 } });
    await backUp(db, 'second');
    await writePhysicalBackup(db, hidden, 'second');
    await admin.command({
      setClusterParameter: { changeStreamOptions: { preAndPostImages: { expireAfterSeconds: 12_000 } } },
    });
    await admin.command({ updateUser: 'analyst', pwd: 'analyst-2' });
    await workQueue(deployment, 1_000, (jobs) => jobs === 20);
  });
  atTime = await dumpOf(db);
  time = await nextSecond();
  await withDeployment(db, changeAgain);
  await untilSaved(db, 'second', time);
  const imported = await stack.server.api.request(
    'POST',
    '/api/v1/namespaces/default/backupstorages/disk/import',
  );
  backups = (imported as { items: Backup[] }).items.map(({ metadata }) => metadata.name).sort();
});
afterAll(() => stack?.stop());

async function differencesAfter(
  name: string,
  expected: RecordedState,
  ...args: string[]
): Promise<readonly string[]> {
  const announced = [...RESET_TO_SPEC, ...keptSettings('logical', await dumpOf(db))];
  const reports = await runRestore(stack, name, 'create', db.name, '--backup', ...args);
  return unexplained(expected, await dumpAfterRestore(db, name), {
    kinds: ['physical', 'same'],
    announced,
    reports,
  });
}

test('a backup with a custom default write concern offers no later time', async () => {
  const status = (await stack.object('backups', backups[0]!))?.status;
  expect(status).toMatchObject({ rangeEndReason: expect.stringContaining('default write concern') });
  expect(status).not.toHaveProperty('restorableUntil');
});

test('a restore to a time equals the source, and its planned exits cause no warning', async () => {
  const warnings = async (): Promise<readonly string[]> =>
    (await stack.run('events')).match(/Warning +(NotWritable|AgentFailed|.*stopped unexpectedly).*/g) ?? [];
  expect.soft(await differencesAfter('to-time', atTime, backups[1]!, '--time', time)).toEqual([]);
  expect(await warnings()).toEqual([]);
});
