/** Statuses from the real planner, and the parts of them that tests of the backup planner read. */
import { GIB, MINUTE } from '../../../src/base/units.ts';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { PROBLEMS } from '../../../src/model/kinds/problemTable.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import {
  type ConditionState,
  conditionOf,
  isProblem,
  type ProblemDraft,
} from '../../../src/mongodb/plan/core/problems.ts';
import { withoutBackupSteps } from '../../../src/mongodb/plan/protection/backup/plan.ts';
import { backupReports } from '../../../src/mongodb/plan/protection/backup/problems.ts';
import { type DiskReport, diskWarnings } from '../../../src/mongodb/plan/status/diskReport.ts';
import { status } from '../../../src/mongodb/plan/status/status.ts';
import { Archived } from './archived.ts';
import type { BackupFixture } from './backups.ts';

export const backupCondition = (input: PlannerInput): ConditionState =>
  backupReports(input)
    .map(conditionOf)
    .find(({ type }) => type === 'BackupReady')!;

export const backupWarnings = (input: PlannerInput): readonly ProblemDraft[] =>
  backupReports(input)
    .filter(isProblem)
    .filter(({ code }) => PROBLEMS[code].source === 'Warning');

export function statusOf(
  fixture: BackupFixture,
  before: MongoDBStatus | null = null,
  disks: DiskReport | null = null,
): MongoDBStatus {
  const plan = withoutBackupSteps(fixture.plan());
  const scene = fixture.scene();
  return status({ ...scene, plan, warnings: diskWarnings(scene, disks), before });
}

export const FILLING_DISK: DiskReport = {
  at: 0,
  growth: { 'orders-1': 10 * GIB },
  member: 'orders-1',
  freeBytes: 40 * GIB,
  usage: null,
};

/** A paused database whose archive has failed for 50 minutes. With `FILLING_DISK`, a volume is full in four days. */
export function pausedAndFailing(): Archived {
  const database = new Archived();
  database.desired = { ...database.desired, paused: true };
  database.volume = { id: 'v', totalBytes: 100 * GIB, freeBytes: 40 * GIB };
  database.failing = ['main'];
  database.wait(50 * MINUTE);
  return database;
}
