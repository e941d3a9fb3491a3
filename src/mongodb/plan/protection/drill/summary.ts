/** A database's drill schedule and results. They are stored on the database, so they outlive the RestoreDrill objects. */
import type { TaskResults } from '../../../../base/objectTypes.ts';
import type { Millis } from '../../../../base/units.ts';
import type { DrillStatus, DrillSummary } from '../../../../model/kinds/drill.ts';
import { nextCronRun } from '../../core/windows.ts';
import { timeOf, timeText } from '../backup/catalog/restorePoints.ts';
import type { BackupStatus } from '../backup/types.ts';

declare module '../../../../base/objectTypes.ts' {
  /** The two results are separate, because the schedule and a drill can be in different control planes. */
  interface TaskResults {
    readonly drillSchedule?: Pick<DrillSummary, 'cron' | 'next'> | undefined;
    readonly drills?: DrillSummary;
  }
}

/** Marks a drill that `spec.backup.drill.cron` has created. */
export const SCHEDULED_LABEL = 'belay.dev/scheduled';
/** The drill's uid, on its scratch database. Documents cannot set it, so a drill never deletes a user's database. */
export const SCRATCH_ANNOTATION = 'belay.dev/drill-uid';

export const isScratchDatabase = (annotations: Readonly<Record<string, string>>): boolean =>
  annotations[SCRATCH_ANNOTATION] !== undefined;

/** The part of the database's status. */
export const drillSummary = ({
  drillSchedule,
  drills,
}: TaskResults = {}): { readonly drills?: DrillSummary } =>
  drillSchedule || drills ? { drills: { ...drillSchedule, ...drills } } : {};

type RestoredBackup = Partial<Pick<BackupStatus, 'snapshot' | 'restoreTo'>>;
type Results = Pick<DrillSummary, 'lastProven' | 'lastFailed'>;

/** `storage` is that of the restored backup. With several `destinations`, the success of one hides no failure of another. */
export function withResult(
  { storages: earlier = [], ...summary }: DrillSummary,
  name: string,
  status: DrillStatus,
  storage?: string,
  destinations: readonly string[] = [],
  restored: RestoredBackup = {},
): DrillSummary {
  const results = resultsOf(name, status, storage, restored);
  if (destinations.length < 2) return { ...summary, ...results };
  const storages = destinations.map((each) => ({
    storage: each,
    ...earlier.find((known) => known.storage === each),
    ...(each === storage && results),
  }));
  const { lastFailed = storages.find((each) => each.lastFailed)?.lastFailed } = { ...summary, ...results };
  return { ...summary, ...results, lastFailed, storages };
}

function resultsOf(
  name: string,
  status: DrillStatus,
  storage: string | undefined,
  { snapshot, restoreTo }: RestoredBackup,
): Results {
  const { checkedAt: at, failure, backup, recoveryMillis } = status;
  if (at === undefined) return {};
  if (failure !== undefined) return { lastFailed: { name, at, message: failure } };
  if (backup === undefined || recoveryMillis === undefined) return {};
  const work = snapshot && {
    restoredBytes: snapshot.restoredBytes,
    replayedMillis: Math.max(0, timeOf(status.pointInTime) - timeOf(restoreTo)),
    ...(status.replay && { replay: status.replay }),
  };
  return {
    lastFailed: undefined,
    lastProven: { name, at, backup, ...(storage && { storage }), recoveryMillis, ...work },
  };
}

/** `due` is the run to start now. Runs missed during an outage become one. */
export function advanceSchedule(
  summary: DrillSummary,
  cron: string | undefined,
  now: Millis,
): { readonly summary: DrillSummary; readonly due?: string } {
  if (cron === undefined) return { summary: { ...summary, cron, next: undefined } };
  const planned = summary.cron === cron ? summary.next : undefined;
  const next = nextCronRun(cron, now);
  // A later run than the next was planned while the clock was ahead.
  if (planned !== undefined && Date.parse(planned) > now && Date.parse(planned) <= next) return { summary };
  const due = planned !== undefined && Date.parse(planned) <= now ? planned : undefined;
  return {
    summary: { ...summary, cron, next: timeText(next) },
    ...(due === undefined ? {} : { due }),
  };
}
