/** What the other features know about a restore. */

import type { DataSource } from '../../../../model/index.ts';
import { meet } from '../../../../protocol/concurrency.ts';
import type { LastRestore } from '../../../../protocol/dataDirectory.ts';
import type { ExpiryGoal } from '../../../../protocol/expiry.ts';
import type { MemberState, State } from '../types.ts';
import { type Activity, activity } from './activity.ts';
import { migrationsUnderWay } from './migration.ts';

type RestoreState = NonNullable<State['restore']>;
type RestoreStage = NonNullable<RestoreState['active']>['stage'];

/** The database is a clone that does not have its source's data yet. */
export const awaitsClone = ({ restore }: State): boolean =>
  restore?.initialRestore === 'pending' || restore?.initialRestore === 'queued';

/** The restore of `spec.dataSource` is due, but has no Restore object yet. `named` is the Backup that the field names. */
export const awaitsCloneRestore = ({ restore }: Partial<State>, named: DataSource | undefined): boolean =>
  (restore?.initialRestore ?? (named && 'pending')) === 'pending';

/** Undefined if the database has never been restored. */
export function lastRestoreOf({ restore }: State): LastRestore | undefined {
  const { restoredAt: at = 0, epoch = 0 } = restore ?? {};
  return at + epoch > 0 ? { at, epoch } : undefined;
}

/** The name of the restore that excludes all other work on the database, or null. */
export const exclusiveRestore = ({ restore }: State): string | null =>
  restore?.active?.exclusive === true ? restore.active.name : null;

/** The hold, if it is known that the data is incomplete. */
export const damageOf = ({ restore }: State): RestoreState['hold'] =>
  restore?.hold?.reason === 'LegacyRestoreUnproven' ? undefined : restore?.hold;

/** Config servers have no TTL collections of applications, and routers no data. */
export function expiryGoal({ restore }: State, { role }: MemberState): ExpiryGoal | undefined {
  const { expiry } = restore ?? {};
  return expiry && (role === 'replicaSet' || role === 'shardServer')
    ? { paused: expiry.paused, at: expiry.at }
    : undefined;
}

const UNTIL_SAFETY_BACKUP: readonly RestoreStage[] = ['verifyBackup', 'freezeWrites', 'takeSafetyBackup'];

/** The backup planner takes the safety backup, ahead of any other work. */
export const awaitsSafetyBackup = ({ restore }: State): boolean =>
  restore?.active?.keeps === 'backup' &&
  !restore.active.touched &&
  UNTIL_SAFETY_BACKUP.includes(restore.active.stage);

/** The replica set configurations may not be those that the state describes. */
export const isSwitchingData = ({ restore }: State): boolean =>
  restore?.reopening !== undefined || (restore?.active?.exclusive === true && restore.active.switches);

export function restoresUnderWay(state: State): readonly Activity[] {
  if (state.restore === undefined) return [];
  const { active, preparation, reopening } = state.restore;
  return [
    active && activity(active.exclusive ? 'ExclusiveRestore' : 'EndingRestore', `restore ${active.name}`),
    preparation && activity('PreparingRestore', `restore ${preparation.request.name}`),
    (reopening ?? damageOf(state)) !== undefined &&
      activity('FailedRestore', 'a restore', 'has not completed'),
    awaitsClone(state) && activity('EmptyClone', 'the database', 'is being cloned'),
  ].flatMap((each) => each || []);
}

/** No backups are taken or pruned while the data is incomplete, as during a migration: they would displace the good ones. */
export const restoreStopsBackups = (state: State): boolean =>
  !awaitsSafetyBackup(state) &&
  meet('Backup', [...restoresUnderWay(state), ...migrationsUnderWay(state)]).waitsFor !== undefined;

export const stopsPbmAgents = ({ restore }: State): boolean => restore?.active?.stage === 'stopPbmAgents';

/** Whether applications get no access, because they would read incomplete data, and their writes would be lost to the next restore. */
export const withholdsUsers = (state: State): boolean =>
  damageOf(state) !== undefined ||
  // The stage `unblockWrites` gives users their earlier roles, which must not replace a change.
  state.restore?.active?.stage === 'unblockWrites' ||
  (awaitsClone(state) && state.restore?.active?.outcome?.state !== 'Succeeded');

/** The user in `admin` that pbm-agent must log in as, and the sealed secret with its password. Null: `backup`. */
export function recoveryLogin(state: State): { readonly user: string; readonly secret: string } | null {
  const user = state.restore?.recoveryUser;
  return user === undefined ? null : { user, secret: recoverySecret(state, user) };
}

export const recoverySecret = ({ uid }: State, user: string): string => `clusters/${uid}/recovery/${user}`;

const PBM_STAGES: readonly RestoreStage[] = [
  'startPbmAgents',
  'stopPitr',
  'attachStorage',
  'stopRouters',
  'restoreData',
];

/** During a physical restore, PBM stops mongod and replaces its files. Agents must not restart it. */
export function inPhysicalRestore({ restore }: State): boolean {
  const { active, hold } = restore ?? {};
  return hold?.physical === true || (active?.source?.physical === true && PBM_STAGES.includes(active.stage));
}
