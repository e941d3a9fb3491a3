/** Collects a database's measurements for the predictions, and warns of the limits that those approach. */
import { remembered } from '../../../../base/memo.ts';
import { DAY, formatLimit, HOUR, MIB, type Millis, SECOND } from '../../../../base/units.ts';
import { AUTO_LIMIT, type DrillSummary } from '../../../../model/kinds/drill.ts';
import { type Prediction, restoreMillisAt } from '../../../../model/kinds/prediction.ts';
import { maxDownloadOf } from '../../../../model/kinds/proof.ts';
import { flattenConfig } from '../../../../model/mongodb/managedKeys.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import { millisOf } from '../../../../model/schema/quantity.ts';
import { primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { componentOf } from '../../core/topology.ts';
import { nextCronRun } from '../../core/windows.ts';
import { writeRatesOf } from '../backup/archive/archive.ts';
import { goodBackups } from '../backup/catalog/backups.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import { proofPolicyOn } from '../backup/desired.ts';
import { namedStorages } from '../backup/destinations.ts';
import { backedUpSets, isContinuous } from '../backup/state.ts';
import type { BackupRequest, DesiredBackup } from '../backup/types.ts';
import { type MeasuredRestore, type MeasuredSnapshot, MONTH, type Policy, predict } from './predict.ts';

/** A limit gets its warning when a prediction reaches this share of it, because predictions can be off by that much. */
const WARNING_SHARE = 0.5;
/** The number of runs that are sampled. It is enough to even out the days of a week. */
const SAMPLED_RUNS = 35;

/** The mean time between the runs. */
const intervalOf = remembered(1000, (cron): Millis => {
  const first = nextCronRun(cron, 0);
  let last = first;
  for (let run = 0; run < SAMPLED_RUNS; run++) last = nextCronRun(cron, last);
  return (last - first) / SAMPLED_RUNS;
});

const runsPerMonth = (cron: string | undefined): number =>
  cron === undefined ? 0 : MONTH / intervalOf(cron);

const snapshotsOn = (input: PlannerInput, storage: string): readonly BackupRequest[] =>
  goodBackups(input).filter(
    ({ status }) => status.storage === storage && status.snapshot && !status.continues,
  );

function measuredSnapshot({ status }: BackupRequest): MeasuredSnapshot {
  const { restoredBytes = 0, addedBytes = 0, lockedMillis = 0, holdMillis, method } = status.snapshot ?? {};
  const { spoolBytes = 0, overflowBytes = 0, uploadMillis } = status.snapshot ?? {};
  const millis = Math.max(0, timeOf(status.finishedAt) - timeOf(status.startedAt));
  return {
    takenAt: timeOf(status.restoreTo),
    millis,
    // A snapshot from before 0.8.0 has no recorded hold, and paused the checkpoints nearly throughout.
    holdMillis: holdMillis ?? (method === 'online' ? millis : lockedMillis),
    restoredBytes,
    addedBytes,
    upload:
      uploadMillis === undefined ? undefined : { bytes: spoolBytes - overflowBytes, millis: uploadMillis },
    downloadedBytes: status.proof?.downloadedBytes ?? 0,
  };
}

function measuredRestore(drills: DrillSummary | undefined, storage: string): MeasuredRestore | undefined {
  const { lastProven } = drills?.storages?.find((each) => each.storage === storage) ?? drills ?? {};
  if (lastProven?.restoredBytes === undefined || lastProven.storage !== storage) return undefined;
  const { recoveryMillis, restoredBytes, replayedMillis = 0 } = lastProven;
  return { millis: recoveryMillis, restoredBytes, replayedMillis };
}

/** A storage's recovery window; 0 if it has none. */
function windowOn({ storage: main, continuous }: DesiredBackup, storage: string): Millis {
  const destination =
    storage === main ? continuous : continuous?.copies?.find((copy) => copy.storage === storage);
  return destination?.window ?? 0;
}

function policyOn(backup: DesiredBackup, storage: string, replicaSets: number): Policy {
  const schedules = backup.schedules.filter(
    (schedule) => schedule.type === 'snapshot' && (schedule.storage ?? backup.storage) === storage,
  );
  const window = windowOn(backup, storage);
  const snapshotsPerMonth = schedules.reduce((sum, { cron }) => sum + runsPerMonth(cron), 0);
  const keptBySchedules = schedules.reduce((sum, { keep }) => sum + keep, 0);
  const proof = proofPolicyOn(backup.proof, backup.continuous?.copies, storage);
  return {
    snapshotsPerMonth,
    window,
    keptSnapshots: Math.max(keptBySchedules, 1 + (snapshotsPerMonth * window) / MONTH),
    drillsPerMonth: window > 0 || storage === backup.storage ? runsPerMonth(backup.drill?.cron) : 0,
    readBackPeriod: millisOf(proof.readBackPeriod),
    proofBytes: proof.enabled === false ? 0 : replicaSets * maxDownloadOf(proof),
  };
}

/** One prediction for each storage that has a snapshot. */
export function predictions(input: PlannerInput, drills: DrillSummary | undefined): readonly Prediction[] {
  const { backup } = input.desired;
  if (backup === undefined) return [];
  const sets = backedUpSets(input);
  const rates = isContinuous(input) ? writeRatesOf(input) : new Map();
  return namedStorages(input).flatMap((storage) => {
    const archivedRates = rates.size === sets.length ? [...rates.values()] : undefined;
    const measured = {
      storage,
      snapshots: snapshotsOn(input, storage).map(measuredSnapshot),
      drill: measuredRestore(drills, storage),
      writeRates: windowOn(backup, storage) > 0 ? archivedRates : [],
    };
    return predict(measured, policyOn(backup, storage, sets.length)) ?? [];
  });
}

export const predictedProblems = (
  input: PlannerInput,
  predicted: readonly Prediction[],
): readonly ProblemDraft[] =>
  predicted.flatMap((prediction) =>
    [shortOplog(input, prediction), shortDrillLimit(input, prediction)].flatMap((found) =>
      found === null ? [] : { ...found, subject: prediction.storage },
    ),
  );

/** The time that the shortest oplog covers once it is full, at the current rate of writes; infinite if that is unknown. */
function oplogWindow(input: PlannerInput): Millis {
  const rates = writeRatesOf(input);
  const windows = backedUpSets(input).flatMap((set) => {
    const config = new Map(flattenConfig(componentOf(input.desired, set)?.mongodConfig ?? {}));
    const retention = Number(config.get('storage.oplogMinRetentionHours') ?? 0) * HOUR;
    const bytesPerSecond = rates.get(set.name)?.oplogBytes;
    const sizeMB = primaryOf(input.all.filter(({ member }) => member.replicaSet === set.name))?.database
      ?.oplog?.sizeMB;
    return sizeMB && bytesPerSecond ? Math.max(retention, (sizeMB * MIB * SECOND) / bytesPerSecond) : [];
  });
  return Math.min(...windows);
}

/**
 * Warns that the oplog is too short for a snapshot. A sharded snapshot reads the oplog of its whole
 * duration. A locked secondary may fall behind by half of the oplog.
 */
function shortOplog(
  input: PlannerInput,
  { storage, snapshotMillis, holdMillis }: Prediction,
): ProblemDraft | null {
  const { method, stalledWrites } = snapshotsOn(input, storage).at(-1)?.status.snapshot ?? {};
  const needed = Math.max(
    input.desired.sharded === null ? 0 : snapshotMillis,
    method === 'twoPass' && !stalledWrites ? 2 * holdMillis : 0,
  );
  if (needed === 0 || needed < WARNING_SHARE * oplogWindow(input)) return null;
  return problem(
    'OplogShortForSnapshot',
    `the next snapshot to BackupStorage ${storage} needs about ${formatLimit(needed)} of oplog, and a full oplog covers less than twice that`,
    editSpec('raise replication.oplogSizeMB, which needs no restart', 'spec.additionalMongodConfig'),
    manual('or take the snapshots while there are fewer writes'),
  );
}

/** Warns that a drill's time limit is too short. A drill can begin just before the next snapshot, and also validates the data. */
function shortDrillLimit({ desired: { backup } }: PlannerInput, prediction: Prediction): ProblemDraft | null {
  if (backup?.drill === undefined || backup.drill.timeLimit === AUTO_LIMIT) return null;
  const { storage, restore } = prediction;
  const { snapshotsPerMonth, drillsPerMonth } = policyOn(backup, storage, 1);
  const interval = snapshotsPerMonth > 0 ? MONTH / snapshotsPerMonth : DAY;
  const longest = restoreMillisAt(prediction, timeOf(restore.from) + interval);
  if (drillsPerMonth === 0 || longest < WARNING_SHARE * millisOf(backup.drill.timeLimit)) return null;
  return problem(
    'DrillLimitShort',
    `a restore from BackupStorage ${storage} can take about ${formatLimit(longest)}, which leaves little of a drill's time limit of ${backup.drill.timeLimit} for the checks`,
    editSpec('raise spec.backup.drill.timeLimit, or set it to auto', 'spec.backup.drill.timeLimit'),
    manual('or take snapshots more often, which shortens the replay'),
  );
}
