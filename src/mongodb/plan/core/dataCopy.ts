/** Whether a member's copy of the data can still serve its replica set. Advice to give up data needs evidence from here; see decision 66. */

import { hasExpired } from './certificates/need.ts';
import { hasAbandonedData, lacksVolume } from './damage.ts';
import type { MemberView } from './interpret.ts';
import { failureOf } from './memberFailure.ts';
import type { PlannerInput } from './planner.ts';
import type { MemberFailure } from './types.ts';

/**
 * Why a member's copy cannot serve. `givenUp`: the state records that it was lost, excluded or superseded. `absent`: the volume is
 * missing, or has another owner's data. `empty`: it has no users, or an unfinished initial sync. `outside`: it has a configuration
 * without the member, or has yet to join. `unreadable`: mongod keeps failing on its files.
 */
type Evidence = 'givenUp' | 'absent' | 'empty' | 'outside' | 'unreadable';

/** Null unless something was read from the volume, or a user has decided. A server's state and an agent's silence are no evidence. */
export function evidenceAgainst(
  { state, now }: Pick<PlannerInput, 'state' | 'now'>,
  view: MemberView,
): Evidence | null {
  const { member, facts, database } = view;
  if (member.lost || member.excluded || hasAbandonedData(member)) return 'givenUp';
  if (lacksVolume(state, member) || (facts === null && member.volumeId === null)) return 'absent';
  if (database === null) {
    const failure = failureOf(view);
    if (failure?.code === 'VolumeNotFound' || failure?.code === 'ForeignData') return 'absent';
    return failure?.persistent && blamesData(failure, view) && !hasExpired(member, now) ? 'unreadable' : null;
  }
  const isWithoutSet = database.initiated === false || database.state === 'REMOVED';
  if (!isWithoutSet && database.state !== 'STARTUP2') return null;
  // A member that is recovering, or cannot resolve its own name, reports the same states as one on an empty volume.
  if (facts?.unrecognized) return null;
  if (hasNoUsers(view) || database.initialSyncPercent !== null || database.syncFailures) return 'empty';
  return member.stage !== 'active' || member.resync || database.state === 'REMOVED' ? 'outside' : null;
}

/** Every replica set gets its users right after its initiation, so a volume without any has none of its data. */
export const hasNoUsers = ({ database }: MemberView): boolean => database?.usersExist === false;

/**
 * The state of a member's copy of the data. `returning`: it needs time, a restart, its name or disk space. `unknown`: its agent
 * is silent.
 */
type Copy = 'serving' | 'returning' | 'unknown' | 'unusable';

export function copyOf(input: PlannerInput, view: MemberView): Copy {
  if (evidenceAgainst(input, view) !== null) return 'unusable';
  const { facts, database } = view;
  if (facts === null) return 'unknown';
  const isStarting = database === null || database.initiated === false || database.state === 'STARTUP2';
  return isStarting || facts.unrecognized ? 'returning' : 'serving';
}

/** mongod's own exits on files that it cannot open: an assertion, files of another version, and an exception at the start. */
const DATA_EXITS: readonly (number | string | null)[] = [14, 62, 100, 'SIGABRT', 'SIGSEGV'];

/** A program that cannot run here, is killed, or gets an error from the operating system has not judged the files. */
function blamesData({ cause, code, rejectsConfig, limit }: MemberFailure, { facts }: MemberView): boolean {
  if (cause === 'DataDamaged') return true;
  if (cause !== 'ProcessExited' || code !== undefined || rejectsConfig || limit) return false;
  const exit = facts?.process.kind === 'exited' ? facts.process : facts?.crash;
  const isOfHost = HOST_ERRORS.includes(facts?.crash?.osError?.code ?? '');
  return !isOfHost && DATA_EXITS.includes(exit?.exitCode ?? exit?.signal ?? null);
}

const HOST_ERRORS: readonly string[] = ['EACCES', 'EPERM', 'EROFS'];
