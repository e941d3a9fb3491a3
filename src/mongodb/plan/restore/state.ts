/** Queries and updates of `state.restore`. */
import type { State } from '../types.ts';
import type { ActiveRestore, RestoreState } from './types.ts';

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

/** No backups are taken or pruned while the data is incomplete: they would displace the good ones. */
export function restoreOwnsPbm(state: State): boolean {
  const { active, hold } = state.restore ?? {};
  const damaged = hold !== undefined && hold.reason !== 'LegacyRestoreUnproven';
  return active !== undefined || damaged || awaitsClone(state);
}

/** The user in `admin` that pbm-agent must log in as, and the sealed secret with its password. Null: `backup`. */
export function recoveryLogin(state: State): { readonly user: string; readonly secret: string } | null {
  const user = state.restore?.recoveryUser;
  return user === undefined ? null : { user, secret: recoverySecret(state, user) };
}

export const recoverySecret = ({ uid }: State, user: string): string => `clusters/${uid}/recovery/${user}`;

export const recoveryUserOf = ({ uid }: ActiveRestore): string => `belay-recovery-${uid}`;

/** During a physical restore, PBM stops mongod and replaces its files. Agents must not restart it. */
export function leavesMongodToPbm({ restore }: State): boolean {
  const { active, hold } = restore ?? {};
  return hold?.physical === true || (active?.source.physical === true && active.outcome === undefined);
}
