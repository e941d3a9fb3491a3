/**
 * Plans the continuations: after a restore, an undo or a fork, each storage gets a file that says where the data came from, so that
 * new writes can be restored without a new snapshot. Until every storage has one, the state keeps that knowledge as the data's
 * *origin*. README.md in this folder has a worked example, and src/protocol/continuation.ts has the format.
 */

import { timestampOf } from '../../../../../base/oplogPosition.ts';
import { type Millis, SECOND } from '../../../../../base/units.ts';
import { directoryNameOf } from '../../../../../protocol/backupDirectory.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import {
  type Continuation,
  continuationName,
  endOfSpan,
  type HistoryLink,
  isArchived,
  isSameHistory,
  type OplogSpan,
  pointOfEntry,
} from '../../../../../protocol/continuation.ts';
import {
  partOfSet,
  type SnapshotMetadata,
  type SnapshotPart,
  type SnapshotSource,
} from '../../../../../protocol/snapshot.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import type { StepOf } from '../../../core/decisions.ts';
import type { State } from '../../../core/inputs/state.ts';
import { primaryOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { retryOf } from '../../../core/state.ts';
import { BACKGROUND_STEP, type StepTable } from '../../../core/stepDefinition.ts';
import { hasBase, storageObstacle } from '../catalog/backups.ts';
import { destinationFor, destinationNames } from '../destinations.ts';
import { backedUpSets, backupState, isContinuous, withBackup } from '../state.ts';
import type { BackupStep, DataOrigin } from '../types.ts';

/** The value of `spec.schedule` in the Backup that represents a continuation. */
export const RESTORE_SCHEDULE = '@restore';

/**
 * After this many failures, a storage that has meanwhile got a new snapshot gets no continuation. The attempts must end, because
 * retention keeps the old backups while a continuation is pending.
 */
const ATTEMPTS = 10;

/** One step for each reachable storage that lacks the continuation. Every replica set needs a primary, which reports its link. */
export function continuationSteps(input: PlannerInput): readonly BackupStep[] {
  const { origin } = backupState(input.state);
  const { earlierData } = input.state;
  // While the storages are searched for the backups of an earlier database with this name, the directory can still change.
  if (!origin?.pending.length || (earlierData && earlierData.missing === undefined)) return [];
  const primaries = backedUpSets(input).map(({ name }) => primaryOf(viewsOfSet(input, name))?.member.name);
  if (!primaries.every((name) => name !== undefined)) return [];
  return origin.pending
    .filter((storage) => storageObstacle(input, storage) === null)
    .map((storage) => ({ kind: 'recordContinuation', storage, primaries }));
}

function withoutPending(state: State, storage: string, obstacle?: string): State {
  const { origin } = backupState(state);
  if (origin === undefined) return state;
  const pending = origin.pending.filter((name) => name !== storage);
  return withBackup(state, { origin: { ...origin, pending, ...(obstacle && { obstacle }) } });
}

/**
 * Forgets the origin once another restore has replaced the data, or the database has no recovery window any more. Also stops
 * waiting for a storage that has left the spec, or on which the continuation keeps failing.
 */
export function trackOrigin(input: PlannerInput): State {
  const { state } = input;
  const { origin } = backupState(state);
  if (origin === undefined) return state;
  if (origin.epoch !== (state.restore?.epoch ?? 0) || !isContinuous(input))
    return withBackup(state, { origin: undefined });
  const keepsFailing = (storage: string): boolean =>
    (retryOf(state, 'recordContinuation', storage)?.failures ?? 0) >= ATTEMPTS &&
    hasBase(destinationFor(input, storage));
  return origin.pending
    .filter((storage) => !destinationNames(input).includes(storage) || keepsFailing(storage))
    .reduce((next, storage) => withoutPending(next, storage), state);
}

export const CONTINUATION_STEPS: StepTable<StepOf<'recordContinuation'>> = {
  recordContinuation: {
    ...BACKGROUND_STEP,
    target: ({ storage }) => storage,
    onSuccess: (state, { storage }, { obstacle }) => withoutPending(state, storage, obstacle),
  },
};

export interface ContinuationInput {
  readonly origin: DataOrigin;
  /** The listing of the origin's directory, without the backups that are known to be unusable. */
  readonly listed: StoredBackups | undefined;
  /** The links to the previous history, by replica set. */
  readonly links: ReadonlyMap<string, HistoryLink>;
  /** The database's own directory. */
  readonly prefix: string;
  readonly source: Pick<SnapshotSource, 'uid' | 'origin'>;
  /** The members' version, which a clone gets. The files may be from the release series before. */
  readonly version?: string | undefined;
  readonly now: Millis;
}

/**
 * Builds a continuation on one *base*, which is a snapshot or an earlier continuation. The spans of an earlier continuation are
 * copied, so that a restore never has to follow a chain. Returns null unless the archive of every replica set reaches from the base
 * to the restored data without a gap.
 */
function continuationFrom(
  { snapshot: base, restoreTo }: BackupInfo,
  { origin, listed, links, prefix }: ContinuationInput,
): Continuation | null {
  if (!base?.source.continuous || (base.cluster?.parts.length ?? 1) !== links.size) return null;
  // The base names directories as seen from its own. The new continuation may be in another, and omits only that one's name.
  const withDirectoryName = <T extends object>({
    directory = directoryNameOf(origin.prefix),
    ...fields
  }: T & { directory?: string }) => ({
    ...fields,
    ...(directory !== directoryNameOf(prefix) && { directory }),
  });
  const spans: Record<string, readonly OplogSpan[]> = {};
  for (const [archive, { last, bridge }] of links) {
    const after = partOfSet(base, archive)?.lastWrite;
    if (after === undefined || !isSameHistory(after, last)) return null;
    const span = { archive, after, last, ...(origin.cut && { cut: origin.cut }) };
    const end = timestampOf(endOfSpan(span));
    if (
      end <= timestampOf(pointOfEntry(after)) ||
      end < timestampOf({ time: restoreTo }) ||
      !isArchived(span, listed)
    )
      return null;
    spans[archive] = [
      ...[...(base.continues?.spans[archive] ?? []), span].map(withDirectoryName),
      ...(bridge ? [bridge] : []),
    ];
  }
  return { ...withDirectoryName(base.continues ?? { snapshot: base.name, snapshotTime: restoreTo }), spans };
}

/**
 * The placeholder for a continuation's files. No restic snapshot has this id, so an older release
 * neither lists a continuation nor deletes the files that it names.
 */
const NO_FILES = { id: '0'.repeat(64), addedBytes: 0, lockedMillis: 0 } as const;

/**
 * The content of a continuation's file. Its base is the backup that was restored if that is usable, and otherwise the newest
 * one from which the archive reaches the data. Returns null if there is no such backup.
 */
export function continuationMetadata(input: ContinuationInput): SnapshotMetadata | null {
  const { origin, listed, links, source, version, now } = input;
  const isRestored = ({ name }: BackupInfo): number => Number(name === origin.backup);
  const bases = (listed?.backups ?? [])
    .filter(({ problem }) => problem === undefined)
    .toSorted((a, b) => isRestored(b) - isRestored(a) || b.restoreTo - a.restoreTo);
  const withoutFiles = <T extends SnapshotPart | SnapshotMetadata>(files: T): T => ({
    ...files,
    ...NO_FILES,
    ...(version && { mongodbVersion: version }),
    lastWrite: links.get(files.replicaSet)?.first,
  });
  for (const base of bases) {
    const [{ snapshot, settings }, continues] = [base, continuationFrom(base, input)];
    if (continues === null || snapshot === undefined) continue;
    const cluster = snapshot.cluster && {
      restoreTo: (Math.max(...[...links.values()].map(({ first }) => first.seconds)) + 1) * SECOND,
      parts: snapshot.cluster.parts.map((part) => ({ ...withoutFiles(part), oplogId: NO_FILES.id })),
    };
    return {
      ...withoutFiles(snapshot),
      name: continuationName(origin.forkId ?? origin.epoch),
      source: { ...snapshot.source, ...source },
      ...(settings && { settings }),
      ...(cluster && { cluster }),
      startedAt: now,
      finishedAt: now,
      capturedAt: now,
      continues,
    };
  }
  return null;
}
