// @module-tag restore
/** Work follows the job, not the storage's history. `BELAY_OLD_BACKUPS=1000` runs it at full size. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { BackupStorage } from '../../../src/model/index.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { applyS3Storage, Backups, documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import {
  addHistory,
  type CountingProxy,
  OLD_BACKUPS,
  OLD_CHUNKS,
  startCountingProxy,
} from '../../support/oldStorage.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  ONE_MEMBER,
  readAdmin,
  restore,
  timeBetweenMarks,
  WITH_PITR,
} from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { Stack } from '../../support/stack.ts';

type StorageStatus = NonNullable<BackupStorage['status']>;

const SPEC = { ...ONE_MEMBER, version: MONGODB_7 };
const WITHOUT_PITR = { backup: { storage: 's3', schedules: PBM_SCHEDULES, pitr: { enabled: false } } };
let stack: Stack;
let s3: TestS3;
let proxy: CountingProxy;
let db: Database;
let base: BackupStatus;
let target: { backup: string; pointInTime: string };

beforeAll(async () => {
  [stack, s3] = await Promise.all([Stack.start({ env: await pbmEnvironment() }), startS3()]);
  proxy = await startCountingProxy(s3);
  await applyS3Storage(stack, s3, 's3', { endpointUrl: proxy.endpointUrl });
  db = await Database.create(stack, 'shop', { ...SPEC, ...WITH_PITR });
  const backup = await nextBackup(db);
  target = { backup, pointInTime: await timeBetweenMarks(db, backup) };
  base = await new Backups(db).finished(backup);
  await db.change(WITHOUT_PITR);
});
afterAll(async () => {
  await stack?.stop();
  proxy?.close();
  await s3?.close();
});

/** pbm-agent looks for `.pbm.init` on a timer, so those requests only measure the machine's speed. */
const requestsBetween = (from: number, to = Date.now()): readonly string[] =>
  proxy.requests.flatMap(({ at, line }) =>
    at >= from && at <= to && !line.includes('.pbm.init') ? line : [],
  );

async function requestsInOutage(name: string): Promise<readonly string[]> {
  await insert(db, 'shop.marks', [3]);
  await requestsOfCheck();
  const since = Date.now();
  await restore(db, name, target);
  expect(await contents(db)).toEqual({ 'shop.marks': [1] });
  const journal = (await db.journal()).filter(({ at }) => at > since);
  const timeOf = (kind: string): number =>
    Math.min(...journal.flatMap(({ step, at }) => (step === kind ? at : [])));
  await nextBackup(db, timeOf('unblockWrites'));
  return requestsBetween(timeOf('startMember'), timeOf('unblockWrites'));
}

const untilChecked = (since: number): Promise<StorageStatus> =>
  untilStatus<StorageStatus>(
    stack,
    'backupstorages',
    's3',
    (status) => Date.parse(status.lastChecked ?? '') > since && !status.unchecked,
  );

async function requestCheck(): Promise<void> {
  const { spec } = (await stack.object('backupstorages', 's3'))!;
  const metadata = { name: 's3', annotations: { check: String(Date.now()) } };
  await stack.apply({ ...documentOf('BackupStorage', 's3', spec as never), metadata });
}

/** Runs a storage check while no other work sends requests. */
async function requestsOfCheck(): Promise<readonly string[]> {
  const isQuiet = (): boolean => requestsBetween(Date.now() - 3_000).length === 0;
  await stack.until(isQuiet, 'no requests');
  const since = Date.now();
  await requestCheck();
  const hasEnded = (): boolean => requestsBetween(since).some((line) => line.includes('belay-oplog.json'));
  await stack.until(() => hasEnded() && isQuiet(), 'the end of the listing');
  return requestsBetween(since);
}

test('the outage of a restore has no requests for the history, which PBM knows afterwards', async () => {
  // Retention prunes the oplog before its oldest backup once. It must do so before the history exists.
  await addHistory(s3, base, { backups: 0, chunks: 1 });
  const young = await requestsInOutage('young');
  await stack.until(
    () => requestsBetween(0).some((line) => /^DELETE .*\.oplog\b(?!\.)/.test(line)),
    'pruning',
  );
  await addHistory(s3, base);
  const aged = Date.now();
  const old = await requestsInOutage('old');
  console.log(`requests in the outage: ${young.length} on a new storage, ${old.length} on an old one`);
  expect(young).not.toEqual([]);
  expect.soft(old.length, old.join('\n')).toBeLessThanOrEqual(1.1 * young.length);
  expect((await readAdmin(db, 'pbmPITRChunks')).length).toBeGreaterThan(OLD_CHUNKS);
  expect((await readAdmin(db, 'pbmBackups')).length).toBeGreaterThan(OLD_BACKUPS);
  expect(requestsBetween(aged).filter((line) => /^HEAD .*\.oplog$/.test(line))).toEqual([]);
}, 900_000);

test('a routine check reads no finished backup', async () => {
  const requests = await requestsOfCheck();
  console.log(`requests of a routine check: ${requests.length}`);
  expect(requests.filter((line) => /\.pbm\.json|belay\.json/.test(line))).toEqual([]);
  expect(requests.length).toBeLessThanOrEqual(60 + OLD_CHUNKS / 1_000);
});

test('PBM saves the oplog after the records that Belay wrote', async () => {
  const [backups, since] = [new Backups(db), Date.now()];
  await db.change(WITH_PITR);
  await backups.until(await nextBackup(db, since), ({ restorableUntil }) => restorableUntil !== undefined);
  await untilChecked(since);
});

test("a listing that hangs does not hold up another database's backups", async () => {
  const release = proxy.hold((line) => line.endsWith(`prefix=${base.prefix}/pbmPitr/`));
  await requestCheck();
  const other = await Database.create(stack, 'other', { ...SPEC, ...WITHOUT_PITR });
  const { finishedAt = '' } = await backUp(other, 'other');
  expect(await untilChecked(Date.parse(finishedAt))).toMatchObject({ phase: 'Ready', warnings: [] });
  release();
});
