/** State updates for the result of a restore: holds, the kept data's expiry, and the release of the locks. */
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { storedNameOf, withStoredName } from '../../../../model/kinds/backup.ts';
import { parseDirectory } from '../../../../protocol/backupDirectory.ts';
import { UNKNOWN } from '../../../../protocol/restoreCause.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import { isRouter } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { withNewHistory } from '../backup/catalog/histories.ts';
import { contentNotes } from './contents.ts';
import { isOwnData } from './origin.ts';
import { describeSource, formatTime, selects, sourceStatusOf } from './source.ts';
import { keptBy, keptFor, withActive, withExpiry, withRestore } from './state.ts';
import type {
  ActiveRestore,
  EndedRestore,
  KeptData,
  RestoreHold,
  RestoreOutcome,
  RestoreRequest,
} from './types.ts';

/** After a failure, cleanup may hold the locks and delay the result for this long. Then it continues in the background. */
export const CLEANUP_LIMIT: Millis = MINUTE;

export const withEnded = (state: State, ended: EndedRestore): State =>
  withRestore(state, { ended: [...(state.restore?.ended ?? []), ended] });

export function withHold(
  state: State,
  restore: RestoreRequest & Partial<Pick<ActiveRestore, 'balancer'>>,
  outcome: RestoreOutcome,
): State {
  const unknown = outcome.state === 'Unknown';
  const affected = [restore.namespaces, state.restore?.hold?.namespaces ?? restore.namespaces];
  const balancer = restore.balancer ?? state.restore?.hold?.balancer;
  const hold: RestoreHold = {
    reason: unknown ? 'RestoreOutcomeUnknown' : 'RestoreFailed',
    message: `restore ${restore.name} ${unknown ? 'has an unknown outcome' : 'failed'}: ${outcome.message}`,
    restore: restore.name,
    namespaces: affected.some((names) => names.length === 0) ? [] : [...new Set(affected.flat())],
    ...(balancer === undefined ? {} : { balancer }),
    ...(unknown && state.restore?.active?.source?.physical ? { physical: true } : {}),
  };
  return withRestore(state, { hold });
}

/** The data is complete: that of the request, or after a failure the previous data. */
export function withDataProven(state: State, restore: ActiveRestore, now: Millis): State {
  const { failure, source, namespaces, undo } = restore;
  const selection = namespaces.join(', ') || 'all data';
  const message =
    source === null || undo !== undefined
      ? `returned ${selection} to its state before restore ${undo}`
      : `restored ${selection} from ${describeSource(source, restore)}${restore.skipChecks && !source.snapshot ? ', without checking the result' : ''}`;
  const outcome: RestoreOutcome =
    failure === undefined
      ? { state: 'Succeeded', message, at: now }
      : {
          ...failure,
          state: 'Failed',
          message: `${failure.message}; rolled back to the previous data`,
          at: now,
          rolledBack: true,
        };
  return withHoldUpdated(withActive(state, { outcome }), restore);
}

export function withHoldUpdated(state: State, { uid, undo, failure, namespaces }: ActiveRestore): State {
  const hold = state.restore?.hold;
  const previous = failure === undefined ? keptFor(state, undo) : keptBy(state, uid);
  if (previous !== undefined && namespaces.length === 0) return withRestore(state, { hold: previous.hold });
  const damaged = hold?.namespaces ?? [];
  const repaired =
    namespaces.length === 0 || (damaged.length > 0 && damaged.every((name) => selects(namespaces, name)));
  if (hold === undefined || !repaired) return state;
  return withRestore(state, {
    hold: undefined,
    ...(hold.reason === 'LegacyRestoreUnproven' ? { initialRestore: 'proven' } : {}),
  });
}

export function withRoutersStarted(state: State): State {
  if (!state.restore?.active?.routersStopped) return state;
  const started = (member: MemberState): MemberState =>
    isRouter(member) && member.activated !== null && member.stage !== 'removing'
      ? { ...member, stage: 'healthy', awaitsStart: true }
      : member;
  return withActive({ ...state, members: state.members.map(started) }, { routersStopped: false });
}

/** Releases the locks. */
export const endExclusion = (state: State): State =>
  state.restore?.active?.exclusive ? withActive(withRoutersStarted(state), { exclusive: false }) : state;

/** A later binary may not know this version. */
function withoutStartupFcv(member: MemberState): MemberState {
  if (member.data?.fcv === undefined) return member;
  const { fcv: _, ...data } = member.data;
  return { ...member, data };
}

/** `period` says for how long the previous data is kept. */
export function describeUndo(
  { noCopyOf, stoppedSet }: Pick<KeptData, 'noCopyOf' | 'stoppedSet'>,
  period: string,
): string {
  if (noCopyOf !== undefined)
    return `it cannot be undone, because no reachable member of ${noCopyOf} has data to keep`;
  return `it can be undone ${period}${stoppedSet === undefined ? '' : `, but only if a member of ${stoppedSet} can start on its previous data`}`;
}

export const ALL_SHARDS = 'healthy shards lose their later writes too';
export const UNENCRYPTED = "the safety backup is not encrypted with its storage's password";

function undoNotes(
  state: State,
  restore: ActiveRestore,
  kept: KeptData | undefined,
  until: Millis,
): readonly string[] {
  if (kept === undefined) return [];
  const damagedCluster = state.members.some(isRouter) && kept.directories?.available === false;
  return [
    ...(damagedCluster && restore.undo === undefined ? [ALL_SHARDS] : []),
    describeUndo(kept, `until ${formatTime(until)}`),
    ...(restore.unencrypted ? [UNENCRYPTED] : []),
  ];
}

/** After a successful restore. A return to an earlier time of the same data continues its history. */
function withHistory(state: State, { source, namespaces, undo }: ActiveRestore, now: Millis): State {
  if (namespaces.length > 0) return state;
  if (awaitsClone(state)) {
    if (source === null) return state;
    if (state.earlierData)
      return { ...state, earlierData: { source: { directory: source.prefix, database: source.database } } };
    return isOwnData(state, source) ? withNewHistory(state, 'continued', now) : state;
  }
  const same =
    source === null
      ? (keptFor(state, undo)?.at ?? 0) >= parseDirectory(state.backupPrefix).since
      : source.prefix === state.backupPrefix;
  // Outdated data leaves its directory only when the search for a backup has ended.
  const awaitsSearch = state.earlierData?.outdated !== undefined && state.earlierData.missing === undefined;
  return same && !awaitsSearch ? state : withNewHistory(state, 'continued', now);
}

export function finish(before: State, restore: ActiveRestore, outcome: RestoreOutcome): State {
  const { uid, startedAt, touched, unverified, keepForMillis = 0 } = restore;
  const succeeded = outcome.state === 'Succeeded';
  const state = succeeded ? withHistory(before, restore, outcome.at) : before;
  const until = Math.ceil((outcome.at + keepForMillis) / SECOND) * SECOND;
  const unwanted =
    !touched ||
    outcome.rolledBack ||
    (succeeded && restore.previousData === 'Discard' && unverified === undefined);
  const undone = succeeded ? keptFor(state, restore.undo) : undefined;
  const kept = (state.restore?.kept ?? []).flatMap((each): readonly KeptData[] => {
    if (each.uid === uid && !unwanted) return [{ ...each, until }];
    if (each.uid !== uid && each !== undone) return [each];
    // Directories that are in use again are not deleted, even if an absent member still has them set aside.
    const inUse = each.directories?.generation === (state.restore?.generation ?? 0);
    return inUse ? [] : [{ ...each, expired: true }];
  });
  const own = unwanted ? undefined : keptBy(state, uid);
  const notes = succeeded ? [...undoNotes(state, restore, own, until), ...contentNotes(state, restore)] : [];
  const unpauses =
    state.restore?.expiry?.by === uid && (!touched || outcome.rolledBack || restore.hasTtls === false);
  const retries = state.retries.filter(({ action }) => action !== restore.stage);
  const next = withRestore(
    {
      ...(unpauses ? withExpiry(state, false, outcome.at) : state),
      retries,
      members: state.members.map(withoutStartupFcv),
    },
    {
      active: undefined,
      kept,
      ...(succeeded || outcome.rolledBack ? { restoredAt: outcome.at } : {}),
      ...(succeeded && awaitsClone(state) && state.restore?.hold === undefined
        ? { initialRestore: 'proven' }
        : {}),
    },
  );
  const summary =
    unverified === undefined
      ? outcome.message
      : `${unverified}; the database serves the restored data: ${outcome.message}`;
  return withEnded(next, {
    uid,
    startedAt,
    ...(restore.failure === undefined && sourceStatusOf(restore)),
    ...(restore.outageSince !== undefined &&
      (succeeded || outcome.rolledBack) && { outageMillis: Math.max(0, outcome.at - restore.outageSince) }),
    ...(succeeded && restore.oplogFile && { oplogFile: restore.oplogFile }),
    ...(succeeded && restore.replay && { replay: restore.replay }),
    ...outcome,
    ...(unverified !== undefined && { state: 'Failed', cause: UNKNOWN }),
    message: [[summary, ...notes].join('; '), ...(restore.warnings ?? [])].join('; warning: '),
    ...withStoredName(storedNameOf(restore)),
  });
}
