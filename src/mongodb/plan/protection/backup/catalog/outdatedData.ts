/** Decides from the primaries' comparisons with the storage whether the members have started from outdated data. */

import type { Millis } from '../../../../../base/units.ts';
import { parseDirectory } from '../../../../../protocol/backupDirectory.ts';
import type { ComparisonFacts, LaterWrites } from '../../../../../protocol/comparison.ts';
import { decideServing, unchosenWrites } from '../../../../../protocol/serving.ts';
import { forksOf, isForking } from '../../../core/activity/forks.ts';
import { lastRestoreOf, restoreStopsBackups } from '../../../core/activity/restore.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { primaryOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import type { State } from '../../../core/types.ts';
import { backedUpSets } from '../state.ts';
import type { BackupRequest, EarlierData, OutdatedData } from '../types.ts';
import { allStoredBackups } from './backups.ts';
import { withDirectory } from './histories.ts';
import { timeOf } from './restorePoints.ts';

const isCurrent = ({ backupPrefix }: State, { location }: ComparisonFacts): boolean =>
  location.endsWith(`/${backupPrefix}`);

/** The primaries' reports about the current directory. */
function comparisonsOf(input: PlannerInput): readonly ComparisonFacts[] {
  return backedUpSets(input)
    .flatMap(({ name }) => primaryOf(viewsOfSet(input, name))?.facts?.backup?.comparison ?? [])
    .filter((comparison) => isCurrent(input.state, comparison));
}

export const isComparing = (input: PlannerInput): boolean =>
  comparisonsOf(input).some(({ state }) => state === 'pending');

/**
 * What the agents have found before they stopped their members. It no longer counts once the replica set has a primary, which
 * compares itself. A volume from before a change of the directory lacks the writes in the current one too.
 */
function withheldWrites(input: PlannerInput): readonly LaterWrites[] {
  const { state } = input;
  return input.all.flatMap(({ member, facts }): readonly LaterWrites[] => {
    const { comparison } = facts?.withheld ?? {};
    if (comparison === undefined || member.dataChosen || member.superseded) return [];
    if (primaryOf(viewsOfSet(input, member.replicaSet)) !== null) return [];
    if (isCurrent(state, comparison)) return [comparison];
    // The survivors of a forced reconfiguration lack the writes that were given up.
    if (forksOf(state).some(({ left }) => comparison.location.endsWith(`/${left?.directory}`))) return [];
    const { lostWrites } = comparison;
    return [
      {
        ...comparison,
        ...(lostWrites && { lostWrites: { term: lostWrites.term, lastAt: lostWrites.lastAt } }),
      },
    ];
  });
}

/** Null if the storage has no later data, or a user has replaced that data with a restore. */
export function outdatedDataIn(state: State, comparisons: readonly LaterWrites[]): OutdatedData | null {
  const { backupPrefix } = state;
  const restored = lastRestoreOf(state);
  const known = comparisons.map((writes) => ({ ...writes, kind: 'writes' }) as const);
  if (decideServing({ restored }, known).kind === 'serve') return null;
  const unchosen = comparisons.map((writes) => unchosenWrites(writes, restored));
  const sinceOf = (directory: string): number => parseDirectory(directory).since;
  const parent = backupPrefix.slice(0, backupPrefix.lastIndexOf('/'));
  const later = [...new Set(unchosen.flatMap(({ laterDirectories = [] }) => laterDirectories))]
    .sort((a, b) => sinceOf(b) - sinceOf(a))
    .map((name) => ({ directory: `${parent}/${name}` }));
  const lost = unchosen.flatMap(({ lostWrites }) => lostWrites ?? []);
  if (lost.length === 0) return { directories: later };
  const replacedAt = lost.flatMap(({ replacedAt }) => replacedAt ?? []);
  const own = {
    directory: backupPrefix,
    reaches: Math.min(...lost.map(({ lastAt }) => lastAt)),
    ...(replacedAt.length > 0 && { before: Math.min(...replacedAt) }),
  };
  return { directories: [...later, own], term: Math.max(...lost.map(({ term }) => term)) };
}

/**
 * Whether the member whose agent has found the outdated data now runs without that agent's mark. The mark is in the data directory,
 * so it was on another disk: that of a copy of the host, which had connected while the host's own agent was away.
 */
function wasFoundOnCopy({ all }: PlannerInput, found: NonNullable<EarlierData['found']>): boolean {
  const { member, facts } = all.find((view) => view.member.name === found.member) ?? {};
  // A restore that has failed has left the mark behind too.
  if ((member?.data?.epoch ?? 0) !== found.epoch) return false;
  return facts?.volume != null && facts.withheld === undefined && facts.process.kind !== 'exited';
}

/** The record stays until a user restores the later data or accepts its loss. A member that is outdated too finds that again. */
export function recordOutdatedData(input: PlannerInput): State {
  const { earlierData, ...withoutRecord } = input.state;
  if (restoreStopsBackups(input.state) || isForking(input.state)) return input.state;
  if (earlierData?.found && wasFoundOnCopy(input, earlierData.found))
    return withDirectory(withoutRecord, earlierData.found.directory);
  if (earlierData?.holds) return input.state;
  const outdated = outdatedDataIn(input.state, [...comparisonsOf(input), ...withheldWrites(input)]);
  if (outdated === null) return input.state;
  const member = input.all.find(({ facts }) => facts?.withheld?.comparison)?.member;
  const found = member && {
    found: { member: member.name, epoch: member.data?.epoch ?? 0, directory: input.state.backupPrefix },
  };
  return { ...input.state, earlierData: { outdated, holds: true, ...found } };
}

/** The backup's range ends at `end` because the members lost its last writes, and not because the archive has a gap. */
export function wasLeftByOutdatedData(input: PlannerInput, { status }: BackupRequest, end: Millis): boolean {
  if (status.rangeEndCode === 'OtherData') return true;
  const lost = input.state.earlierData?.outdated?.directories.find(
    ({ directory }) => directory === status.prefix,
  );
  const beginsLaterRange = (other: BackupRequest): boolean =>
    other.status.prefix === status.prefix && timeOf(other.status.startedAt) > end;
  return lost !== undefined && !allStoredBackups(input).some(beginsLaterRange);
}

export function comparisonWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const failed = comparisonsOf(input).find(({ state }) => state === 'failed');
  if (failed === undefined) return [];
  const message = `it is unknown whether the storage has writes that the members lack; the comparison failed, and is retried: ${failed.error}`;
  return [problem('StorageNotCompared', message)];
}
