/** The data from before each restore, and when it is deleted. A later restore never deletes it. */

import { namesPbm } from '../../core/activity/backup.ts';
import { damageOf } from '../../core/activity/restore.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { hasIntactMembers, lacksVolume } from '../../core/damage.ts';
import { hasNoUsers } from '../../core/dataCopy.ts';
import { isHealthy, type MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { failingLocations, mainLocation } from '../backup/archive/archive.ts';
import { backupsOf } from '../backup/catalog/backups.ts';
import { destinationsOf } from '../backup/destinations.ts';
import { awaitsResume, hasPrimaries, isUnreachable, keptMember } from './members.ts';
import { preparedDirectory } from './snapshots/preparation.ts';
import { sourceOf } from './source.ts';
import { keptBy, withKept, withRestore } from './state.ts';
import type { ActiveRestore, KeptData, KeptDirectories } from './types.ts';

/** A rollback uses the method of its restore, so only a snapshot's safety backup can be a snapshot. */
export const safetyType = (
  input: Pick<PlannerInput, 'desired'>,
  { source }: Pick<ActiveRestore, 'source'>,
): 'snapshot' | 'logical' =>
  !namesPbm(input.desired) && source?.snapshot !== undefined ? 'snapshot' : 'logical';

/** While the main storage fails, a copy takes the snapshot. The database's writes are blocked until it is done. */
export function safetySpec(
  input: PlannerInput,
  restore: Pick<ActiveRestore, 'source'>,
): { readonly type: ReturnType<typeof safetyType>; readonly storage?: string } {
  const type = safetyType(input, restore);
  const failing = failingLocations(input);
  const working = destinationsOf(input).find((each) => !failing.includes(mainLocation(each)));
  return type === 'snapshot' && working?.copy ? { type, storage: working.copy } : { type };
}

export const safetySource = (input: PlannerInput, name: string): ReturnType<typeof sourceOf> =>
  sourceOf(
    { namespace: input.desired.namespace, name },
    backupsOf(input).find((backup) => backup.name === name) ?? null,
  );

/** The member cannot be reached, or is known to have lost its data. */
function hasNoData(input: PlannerInput, view: MemberView): boolean {
  const { member, facts, database } = view;
  if (member.lost || lacksVolume(input.state, member) || (database?.initiated === false && hasNoUsers(view)))
    return true;
  // A suspended member reports nothing, but has its volume.
  if (facts === null) return member.volumeId === null || (isUnreachable(input, view) && !awaitsResume(input));
  const { process } = facts;
  return process.kind === 'exited' && (process.code === 'VolumeNotFound' || process.code === 'ForeignData');
}

/** What would stand in the way of an undo if the members set their data aside now. */
export function undoObstacles(input: PlannerInput): Pick<KeptData, 'noCopyOf' | 'stoppedSet'> {
  const setWhere = (test: (view: MemberView) => boolean): string | undefined =>
    input.state.replicaSets.find(
      ({ name, stage }) => stage === 'ready' && viewsOfSet(input, name).every(test),
    )?.name;
  const noCopyOf = setWhere((view) => hasNoData(input, view));
  const stoppedSet = awaitsResume(input) ? undefined : setWhere(({ database }) => database === null);
  return noCopyOf === undefined ? (stoppedSet === undefined ? {} : { stoppedSet }) : { noCopyOf };
}

/** A replica set of which no reachable member has its kept directory. */
export function setWithoutCopy(input: PlannerInput, kept: KeptDirectories): string | undefined {
  const hasCopy = ({ member, facts }: MemberView): boolean => {
    const known = keptMember(kept, member);
    return (
      known?.hasData === true &&
      facts?.data !== undefined &&
      [facts.data.directory, ...facts.data.setAside].includes(known.directory)
    );
  };
  return kept.replicaSets.find(
    ({ name, stage }) => stage === 'ready' && !viewsOfSet(input, name).some(hasCopy),
  )?.name;
}

/** A volume can be lost just before the switch, while mongod still runs on its open files. */
export function confirmKeptData(input: PlannerInput): State {
  const { state } = input;
  const own = state.restore?.active && keptBy(state, state.restore.active.uid);
  if (own?.directories === undefined || own.noCopyOf !== undefined) return state;
  const noCopyOf = setWithoutCopy(input, own.directories);
  if (noCopyOf === undefined || viewsOfSet(input, noCopyOf).some(({ facts }) => facts === null)) return state;
  return withKept(state, (each) => (each === own ? { ...each, noCopyOf } : each));
}

/** `finish` sets the expiry. */
export function withKeptData(
  input: PlannerInput,
  { uid, name, namespaces }: ActiveRestore,
  copy: Pick<KeptData, 'backup' | 'directories'>,
): State {
  const { state, now } = input;
  const { hold, kept = [] } = state.restore ?? {};
  const entry = {
    uid,
    name,
    namespaces,
    at: now,
    until: now,
    ...copy,
    ...(copy.directories && undoObstacles(input)),
    ...(hold && { hold: { ...hold, physical: false } }),
  };
  return withRestore(state, { kept: [...kept, entry] });
}

/**
 * Kept data expires at its time or with its Restore. It may be the only good copy, so it does not expire while the
 * current data is incomplete, and not by time while that is unavailable or damaged on every member.
 */
export function expireKeptData(input: PlannerInput): State {
  const { state, observed, now } = input;
  const { kept: before = [], active, keepAllUntil = 0 } = state.restore ?? {};
  if (active !== undefined || damageOf(state) !== undefined) return state;
  const isDeleted = ({ uid, recovered }: KeptData): boolean =>
    recovered === undefined && !observed.restoreUids?.includes(uid);
  const isDue = (each: KeptData): boolean =>
    (now >= keepAllUntil || each.unidentified === true) &&
    !observed.restores?.some(({ undo }) => undo === each.name) &&
    (isDeleted(each) || (each.until <= now && hasPrimaries(input) && hasIntactMembers(state)));
  const kept = before
    .map((each): KeptData => (!each.expired && isDue(each) ? { ...each, expired: true } : each))
    .filter((each) => !each.expired || remains(input, each));
  return kept.length === before.length && kept.every((each, i) => each === before[i])
    ? state
    : withRestore(state, { kept });
}

const remains = (input: PlannerInput, { backup, directories }: KeptData): boolean =>
  backupsOf(input).some(({ name, deleting }) => name === backup && !deleting) ||
  input.all.some(({ member, facts }) =>
    facts?.data?.setAside.includes(keptMember(directories, member)?.directory ?? -1),
  );

/** The member's expired directories and, once it is healthy without them, those that no restore keeps. */
export function unwantedDirectories(input: PlannerInput, view: MemberView): readonly number[] {
  const { member, facts } = view;
  const { kept = [], active, preparation, keepAllUntil = 0 } = input.state.restore ?? {};
  if (facts?.data === undefined || facts.data.epoch !== member.data?.epoch || active !== undefined) return [];
  return facts.data.setAside.filter((directory) => {
    if (preparation !== undefined && directory === preparedDirectory(preparation)) return false;
    const keepers = kept.filter(
      ({ directories }) => keptMember(directories, member)?.directory === directory,
    );
    if (keepers.length > 0) return keepers.every(({ expired }) => expired);
    return (
      member.stage === 'active' &&
      isHealthy(view, input.all) &&
      damageOf(input.state) === undefined &&
      keepAllUntil <= input.now
    );
  });
}

export const NO_POLICY = 'a safety backup needs spec.backup';

/** A restore in place waits for a primary in any case. */
export function whyNoBackup(input: PlannerInput, switches: boolean): string | null {
  if (damageOf(input.state) !== undefined) return 'no safety backup is taken after a failed restore';
  return switches && !hasPrimaries(input) && !awaitsResume(input) ? 'a safety backup needs a primary' : null;
}
