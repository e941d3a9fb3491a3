/** Queries and updates of `state.restore`. */
import type { Millis } from '../../../../base/units.ts';
import type { ExpiryGoal } from '../../../../protocol/expiry.ts';
import type { MemberState, State } from '../../core/types.ts';
import type { ActiveRestore, KeptData, RestoreHold, RestoreStage, RestoreState } from './types.ts';

/** Fields set to undefined are removed, so that the state equals its stored JSON. */
export function withRestore(state: State, change: RestoreState): State {
  const fields = Object.entries({ ...state.restore, ...change }).filter(([, value]) => value !== undefined);
  return { ...state, restore: Object.fromEntries(fields) };
}

export function withActive(state: State, change: Partial<ActiveRestore>): State {
  const active = state.restore?.active;
  return active === undefined ? state : withRestore(state, { active: { ...active, ...change } });
}

/** The database is a clone that does not have its source's data yet. */
export const awaitsClone = ({ restore }: State): boolean =>
  restore?.initialRestore === 'pending' || restore?.initialRestore === 'queued';

/** The name of the restore that excludes all other work on the database, or null. */
export const exclusiveRestore = ({ restore }: State): string | null =>
  restore?.active?.exclusive === true ? restore.active.name : null;

/** The hold, if it is known that the data is incomplete. */
export const damageOf = ({ restore }: State): RestoreHold | undefined =>
  restore?.hold?.reason === 'LegacyRestoreUnproven' ? undefined : restore?.hold;

/** Config servers have no TTL collections of applications, and routers no data. */
export function expiryGoal({ restore }: State, { role }: MemberState): ExpiryGoal | undefined {
  const { expiry } = restore ?? {};
  return expiry && (role === 'replicaSet' || role === 'shardServer')
    ? { paused: expiry.paused, at: expiry.at }
    : undefined;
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

const UNTIL_SAFETY_BACKUP: readonly RestoreStage[] = ['verifyBackup', 'freezeWrites', 'takeSafetyBackup'];

/** The backup planner takes the safety backup, ahead of any other work. */
export const awaitsSafetyBackup = ({ restore }: State): boolean =>
  restore?.active?.keeps === 'backup' &&
  !restore.active.touched &&
  UNTIL_SAFETY_BACKUP.includes(restore.active.stage);

/** The replica set configurations may not be those that the state describes. */
export const isSwitchingData = ({ restore }: State): boolean =>
  restore?.reopening !== undefined ||
  (restore?.active?.exclusive === true && restore.active.switches === true);

/** No backups are taken or pruned while the data is incomplete: they would displace the good ones. */
export function restoreOwnsPbm(state: State): boolean {
  const { active, reopening } = state.restore ?? {};
  return (
    !awaitsSafetyBackup(state) &&
    ((active ?? reopening ?? damageOf(state)) !== undefined || awaitsClone(state))
  );
}

export const stopsPbmAgents = ({ restore }: State): boolean => restore?.active?.stage === 'stopPbmAgents';

/** Applications get no access while their writes would be lost to the next restore. */
export const withholdsUsers = (state: State): boolean =>
  damageOf(state)?.namespaces.length === 0 ||
  (awaitsClone(state) && state.restore?.active?.outcome?.state !== 'Succeeded');

/** The user in `admin` that pbm-agent must log in as, and the sealed secret with its password. Null: `backup`. */
export function recoveryLogin(state: State): { readonly user: string; readonly secret: string } | null {
  const user = state.restore?.recoveryUser;
  return user === undefined ? null : { user, secret: recoverySecret(state, user) };
}

export const recoverySecret = ({ uid }: State, user: string): string => `clusters/${uid}/recovery/${user}`;

export const recoveryUserOf = ({ uid }: ActiveRestore): string => `belay-recovery-${uid}`;

const PBM_STAGES: readonly RestoreStage[] = [
  'startPbmAgents',
  'stopPitr',
  'attachStorage',
  'stopRouters',
  'restoreData',
];

/** During a physical restore, PBM stops mongod and replaces its files. Agents must not restart it. */
export function leavesMongodToPbm({ restore }: State): boolean {
  const { active, hold } = restore ?? {};
  return hold?.physical === true || (active?.source?.physical === true && PBM_STAGES.includes(active.stage));
}
