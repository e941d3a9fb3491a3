/** The predictions in a database's status, and the warnings of the limits that they approach. */
import { remembered } from '../../../../base/memo.ts';
import { DAY, formatLimit, HOUR, type Millis, SECOND } from '../../../../base/units.ts';
import { AUTO_LIMIT } from '../../../../model/kinds/drill.ts';
import type { Prediction } from '../../../../model/kinds/prediction.ts';
import { maxDownloadOf } from '../../../../model/kinds/proof.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { millisOf } from '../../../../model/schema/quantity.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { nextCronRun } from '../../core/windows.ts';
import { writeRatesOf } from '../backup/archive/archive.ts';
import { isAutomatic, proofPolicyOn } from '../backup/desired.ts';
import { destinationsOf, namedStorages } from '../backup/destinations.ts';
import { backedUpSets } from '../backup/state.ts';
import type { DesiredBackup } from '../backup/types.ts';
import { measurementsOn, snapshotsOn, windowOn } from './measurements.ts';
import { canMeet, shortestRestore, usualInterval } from './nextSnapshot.ts';
import { MONTH, type Policy, predict } from './predict.ts';
import { canProve, oplogOf, outdatedAgent, snapshotFacts } from './snapshotFacts.ts';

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

function policyOn(input: PlannerInput, backup: DesiredBackup, storage: string): Policy {
  const declared = backup.schedules.filter(
    ({ name, type, storage: own = backup.storage }) =>
      type === 'snapshot' && own === storage && !isAutomatic(name),
  );
  const destination = destinationsOf(input).find(({ desired }) => desired.backup?.storage === storage);
  const facts = destination && snapshotFacts(destination);
  const window = windowOn(backup, storage);
  const proof = proofPolicyOn(backup.proof, backup.continuous?.copies, storage);
  return {
    snapshotsPerMonth: Math.max(
      declared.reduce((sum, { cron }) => sum + runsPerMonth(cron), 0),
      facts ? MONTH / usualInterval(facts, canProve(destination)) : 0,
    ),
    keptBySchedules: declared.reduce((sum, { keep }) => sum + keep, 0),
    provesNights: facts !== undefined,
    window,
    drillsPerMonth: window > 0 || storage === backup.storage ? runsPerMonth(backup.drill?.cron) : 0,
    readBackPeriod: millisOf(proof.readBackPeriod),
    proofBytes: proof.enabled === false ? 0 : backedUpSets(input).length * maxDownloadOf(proof),
  };
}

/** One prediction for each storage that has a snapshot. */
export function predictions(input: PlannerInput): readonly Prediction[] {
  const { backup } = input.desired;
  if (backup === undefined) return [];
  return namedStorages(input).flatMap(
    (storage) => predict(measurementsOn(input, storage), policyOn(input, backup, storage)) ?? [],
  );
}

export const predictedProblems = (
  input: PlannerInput,
  predicted: readonly Prediction[],
): readonly ProblemDraft[] =>
  predicted.flatMap((prediction) =>
    [
      shortOplog(input, prediction),
      shortDrillLimit(input, prediction),
      slowRestore(input, prediction),
    ].flatMap((found) => (found === null ? [] : { ...found, subject: prediction.storage })),
  );

/** The time that the shortest oplog covers once it is full, at the current rate of writes; infinite if that is unknown. */
function oplogWindow(input: PlannerInput): Millis {
  const rates = writeRatesOf(input);
  const windows = backedUpSets(input).flatMap((set) => {
    const { bytes, retention } = oplogOf(input, set);
    const bytesPerSecond = rates.get(set.name)?.oplogBytes;
    return bytesPerSecond ? Math.max(retention, (bytes * SECOND) / bytesPerSecond) : [];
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
function shortDrillLimit(input: PlannerInput, prediction: Prediction): ProblemDraft | null {
  const { backup } = input.desired;
  if (backup?.drill === undefined || backup.drill.timeLimit === AUTO_LIMIT) return null;
  const { storage, restore } = prediction;
  const { snapshotsPerMonth, drillsPerMonth } = policyOn(input, backup, storage);
  const interval = snapshotsPerMonth > 0 ? MONTH / snapshotsPerMonth : DAY;
  const longest =
    restore.snapshotMillis + Math.max(restore.replayMillis ?? 0, (restore.millisPerHour * interval) / HOUR);
  if (drillsPerMonth === 0 || longest < WARNING_SHARE * millisOf(backup.drill.timeLimit)) return null;
  return problem(
    'DrillLimitShort',
    `a restore from BackupStorage ${storage} can take about ${formatLimit(longest)}, which leaves little of a drill's time limit of ${backup.drill.timeLimit} for the checks`,
    editSpec('raise spec.backup.drill.timeLimit, or set it to auto', 'spec.backup.drill.timeLimit'),
    editSpec('or set spec.backup.maxRestoreTime, which shortens the replay', 'spec.backup.maxRestoreTime'),
  );
}

/** Warns that `maxRestoreTime` cannot be met, or is exceeded at present. */
function slowRestore(input: PlannerInput, { storage, restore }: Prediction): ProblemDraft | null {
  const { backup } = input.desired;
  if (backup?.maxRestoreTime === undefined || backup.storage !== storage) return null;
  const facts = snapshotFacts(destinationsOf(input)[0]);
  if (!facts?.limit) return null;
  const { limit, filesMillis, replay } = facts;
  const unmet = (cause: string, ...remedies: readonly Remedy[]): ProblemDraft =>
    problem(
      'RestoreTimeNotMet',
      `spec.backup.maxRestoreTime of ${backup.maxRestoreTime} ${cause}`,
      ...remedies,
    );
  const outdated = outdatedAgent(input);
  if (outdated !== null) return unmet(`is not followed, because ${outdated}`);
  if (canMeet(facts, limit))
    return filesMillis + replay.amount > limit.maxMillis
      ? unmet('is exceeded until the next snapshot has succeeded')
      : null;
  const isDownloadSlow = filesMillis >= limit.maxMillis;
  const cause = isDownloadSlow
    ? `a restore takes about ${formatLimit(restore.snapshotMillis)} without any replay`
    : `the writes between the closest snapshots make a restore take about ${formatLimit(shortestRestore(facts, limit))}`;
  const drill = {
    action: 'RunDrill',
    backup: snapshotsOn(input, storage).at(-1)?.name ?? '',
    description: 'measure a restore with a drill, because that time is a guess',
  } as const;
  return unmet(
    `cannot be met, because ${cause}`,
    ...(restore.measuredBy === 'Drill' ? [] : [drill]),
    editSpec('raise spec.backup.maxRestoreTime', 'spec.backup.maxRestoreTime'),
    manual(
      isDownloadSlow
        ? 'or use a storage with a faster link, or spread the data over more shards'
        : 'or give the members faster disks and more memory, or spread the writes over more shards',
    ),
  );
}
