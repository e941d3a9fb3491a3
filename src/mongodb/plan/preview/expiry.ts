/** The earliest time at which retention deletes each backup, if the schedules keep running. */

import { HOUR, type Millis } from '../../../base/units.ts';
import { parseDirectory } from '../../../protocol/backupDirectory.ts';
import { nextCronRun } from '../core/windows.ts';
import { snapshotsOf } from '../protection/backup/catalog/needs.ts';
import { provenTimesOf } from '../protection/backup/catalog/proofs.ts';
import { timeOf, timeText } from '../protection/backup/catalog/restorePoints.ts';
import { expiryOf } from '../protection/backup/catalog/retention.ts';
import { confirmingTimes, type Dated, withoutCovered } from '../protection/backup/catalog/window.ts';
import { isAutomatic } from '../protection/backup/desired.ts';
import type { DesiredBackup } from '../protection/backup/types.ts';

interface Listed {
  readonly spec: Dated['spec'];
  readonly status?: Dated['status'] | undefined;
}

type Schedule = DesiredBackup['schedules'][number];

const NEVER = Number.POSITIVE_INFINITY;

/**
 * The margin for a run that begins a little after its time. A run that follows a backup by exactly the
 * window may thus already release it.
 */
const RUN_DELAY: Millis = HOUR;

const dataTimeOf = ({ status }: Dated): Millis => timeOf(status.restoreTo);
const ascending = (times: readonly Millis[]): Millis[] => times.toSorted((a, b) => a - b);

/** The index of the first of the ascending times that is later than `time`. */
function indexAfter(times: readonly Millis[], time: Millis): number {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (times[middle]! > time) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** The times of a schedule's good backups, and of its next runs: `keep` of them, and two beyond the window. */
function runsOf(
  schedule: Schedule,
  backups: readonly Dated[],
  window: Millis,
  now: Millis,
): readonly Millis[] {
  const past = backups.flatMap((backup) => {
    const { finishedAt, state, problem } = backup.status;
    if (backup.spec.schedule !== schedule.name) return [];
    return finishedAt === undefined ? now : state === 'Succeeded' && !problem ? dataTimeOf(backup) : [];
  });
  const next = [nextCronRun(schedule.cron, now)];
  while (next.length <= schedule.keep || (next.at(-3) ?? 0) <= next[0]! + window)
    next.push(nextCronRun(schedule.cron, next.at(-1)!));
  return ascending([...past, ...next]);
}

/** The rule for the expiry of one storage's backups in the current directory, which are given oldest first. */
function expiryRule(
  backups: readonly Dated[],
  schedules: readonly Schedule[],
  window: Millis | undefined,
  now: Millis,
): (backup: Dated) => Millis {
  const runs = new Map(
    schedules.map((each) => [each, runsOf(each, backups, each.type === 'snapshot' ? (window ?? 0) : 0, now)]),
  );
  const replacedAt = (schedule: Schedule, time: Millis): Millis => {
    const times = runs.get(schedule) ?? [];
    return times[indexAfter(times, time) + schedule.keep - 1] ?? NEVER;
  };
  const snapshots = backups.filter(
    ({ status }) => status.state === 'Succeeded' && status.continuous && !status.continues,
  );
  const bases = ascending([
    ...snapshots.filter(({ spec, status }) => spec.schedule !== undefined && !status.problem).map(dataTimeOf),
    ...[...runs].flatMap(([{ type }, times]) =>
      type === 'snapshot' ? times.filter((time) => time >= now) : [],
    ),
  ]);
  const evidence = ascending([...bases, ...snapshots.flatMap(({ status }) => provenTimesOf(status))]);
  const confirming = confirmingTimes(
    evidence.map((time) => (time < now ? time : time + RUN_DELAY)),
    (window ?? NEVER) - 1,
  );
  // The window no longer needs a backup once it begins with a later base.
  const leftWindowAt = (time: Millis): Millis => {
    const next = bases[indexAfter(bases, time)] ?? NEVER;
    const confirmedAt = confirming[indexAfter(evidence, next - 1)] ?? NEVER;
    return Math.max(next + (window ?? NEVER), confirmedAt - RUN_DELAY);
  };
  // A range without an end keeps growing.
  const grown = snapshots.map(({ spec, status }) => ({
    spec,
    status:
      status.rangeEndReason || !status.restorableUntil
        ? status
        : { ...status, restorableUntil: timeText(now + RUN_DELAY) },
  }));
  const uncovered = new Set(withoutCovered(grown).map(dataTimeOf));
  const allTimes = ascending([...bases, ...snapshots.map(dataTimeOf)]);
  return (backup) => {
    const { spec, status } = backup;
    const time = dataTimeOf(backup);
    const inWindow = window !== undefined && status.continuous === true;
    if (status.continues) return inWindow ? leftWindowAt(time) : NEVER;
    const own = schedules.find(({ name }) => name === spec.schedule);
    const asBase = (): Millis =>
      inWindow ? 0 : Math.max(0, ...schedules.map((each) => replacedAt(each, time)));
    const due = Math.min(
      expiryOf(backup),
      own ? replacedAt(own, time) : NEVER,
      isAutomatic(spec.schedule) ? asBase() : NEVER,
    );
    if (!inWindow) return due;
    // The newest snapshot stays in any case.
    const succeededAt = allTimes[indexAfter(allTimes, time)] ?? NEVER;
    return Math.max(due, uncovered.has(time) ? leftWindowAt(time) : succeededAt);
  };
}

/**
 * When each backup expires. `all` are the Backups of one database. Infinite for a backup that stays
 * until somebody deletes it. Retention waits longer while a restore or a proof needs the backup.
 */
export function expectedExpiries<T extends Listed>(
  all: readonly T[],
  policy: DesiredBackup | undefined,
  now: Millis,
): ReadonlyMap<T, Millis> {
  const backups = all
    .map((listed) => ({ listed, spec: listed.spec, status: listed.status ?? {} }))
    .sort((a, b) => dataTimeOf(a) - dataTimeOf(b));
  const sinceOf = ({ status }: Dated): Millis => parseDirectory(status.prefix ?? '').since;
  const currentSince = backups.reduce((latest, backup) => Math.max(latest, sinceOf(backup)), 0);
  // The backups of replaced data expire only by their own date.
  const current = backups.filter((backup) => !backup.status.prefix || sinceOf(backup) === currentSince);
  const expiries = new Map(backups.map((backup) => [backup.listed, expiryOf(backup)]));
  const { copies = [], window } = policy?.continuous ?? {};
  // The main storage's retention also applies to the storages that the database has left.
  const copyOn = (name: string | undefined) => copies.find(({ storage }) => storage === name);
  for (const [copy, own] of Map.groupBy(policy ? current : [], ({ status }) => copyOn(status.storage))) {
    const schedules = policy?.schedules.filter(({ storage }) => copyOn(storage) === copy) ?? [];
    const expiryIn = expiryRule(own, schedules, copy?.window ?? window, now);
    for (const backup of own) expiries.set(backup.listed, Math.max(now, expiryIn(backup)));
  }
  for (const [continuation, snapshot] of snapshotsOf(all))
    expiries.set(snapshot, Math.max(expiries.get(snapshot)!, expiries.get(continuation)!));
  return expiries;
}
