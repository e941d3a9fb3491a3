/** Queries and updates of `state.restore`. */
import { definedFields } from '../../../../base/records.ts';
import type { Millis } from '../../../../base/units.ts';
import type { State } from '../../core/types.ts';
import type { AcceptedRestore, ActiveRestore, KeptData, RestoreState } from './types.ts';

/** Fields set to undefined are removed. */
export const withRestore = (state: State, change: RestoreState): State => ({
  ...state,
  restore: definedFields({ ...state.restore, ...change }),
});

export const newRestore = (request: AcceptedRestore, now: Millis): ActiveRestore => ({
  ...request,
  startedAt: now,
  stage: 'verifyBackup',
  blocked: false,
  completed: [],
  waitingSince: null,
  job: null,
  exclusive: true,
  touched: false,
});

export function withActive(state: State, change: Partial<ActiveRestore>): State {
  const active = state.restore?.active;
  return active === undefined ? state : withRestore(state, { active: { ...active, ...change } });
}

/** The decision is later than the previous one, whatever the clock says. */
export function withExpiry(state: State, paused: boolean, now: Millis, by?: string): State {
  const at = Math.max(now, (state.restore?.expiry?.at ?? 0) + 1);
  return withRestore(state, { expiry: { paused, at, ...(by !== undefined && { by }) } });
}

export const keptBy = ({ restore }: State, uid: string): KeptData | undefined =>
  restore?.kept?.find((kept) => kept.uid === uid);

/** Returns the same state if no entry changes. */
export function withKept(state: State, change: (kept: KeptData) => KeptData): State {
  const before = state.restore?.kept ?? [];
  const kept = before.map(change);
  return kept.every((each, i) => each === before[i]) ? state : withRestore(state, { kept });
}

/** The data that an undo of the named Restore returns to. */
export const keptFor = ({ restore }: State, name: string | undefined): KeptData | undefined =>
  restore?.kept?.findLast((kept) => kept.name === name && !kept.expired);

export const safetyBackupOf = ({ name, uid }: ActiveRestore): string =>
  `${name.slice(0, 46).replace(/[-.]+$/, '')}-safety-${uid.slice(-8)}`;

export const recoveryUserOf = ({ uid }: ActiveRestore): string => `belay-recovery-${uid}`;
