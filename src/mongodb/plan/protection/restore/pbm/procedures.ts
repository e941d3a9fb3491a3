import { damageOf } from '../../../core/activity/restore.ts';
import { backupLeader } from '../../backup/agents.ts';
import { inventoryOf } from '../../backup/pbm/agents.ts';
import { hasPrimaries } from '../members.ts';
import type { Condition, Procedure, Stages } from '../method.ts';
import {
  CHECK_RESULT,
  hasCompleteData,
  isDamaged,
  isFullLogical,
  isReplicaSet,
  isSharded,
  REAPPLY_USERS,
  SAFETY_BACKUP,
  SAVE_ARCHIVE,
  SETTINGS_AND_CHECK,
  UNBLOCK_WRITES,
  when,
} from '../method.ts';
import type { ActiveRestore } from '../types.ts';

const isRollback: Condition = ({ failure }) => failure !== undefined;

const isKnown: Condition = ({ outcome }) => outcome?.state !== 'Unknown';

const isTouched: Condition = ({ touched }) => touched;

const isPitrOn: Condition = (_, input) => {
  const pitr = inventoryOf(input)?.pitr;
  return pitr !== undefined && (pitr.enabled || pitr.running);
};

export const canSaveOplog: Condition = (restore, input) =>
  restore.failure === undefined &&
  hasPrimaries(input) &&
  ['running', 'starting'].includes(backupLeader(input)?.facts?.backup?.agent ?? '') &&
  isPitrOn(restore, input);

/** A pbm-agent that stopped reporting may still be writing. Switching directories also stops it. */
const pbmMayRun: Condition = ({ failure }, { state }) =>
  failure?.state === 'Unknown' || damageOf(state)?.reason === 'RestoreOutcomeUnknown';

const needsStorage: Condition = ({ location, source, switches, time }, input) => {
  const inventory = inventoryOf(input);
  const backup = inventory?.backups.find(({ name }) => name === source?.pbmName);
  const listed =
    inventory?.storage === location && backup?.state === 'succeeded' && backup.profile === undefined;
  // An earlier restore may have recorded only its own oplog. PBM's copy of the storage keys is not updated during a hold.
  return switches || time !== null || !listed || input.state.restore?.hold !== undefined;
};

/** PBM spares its own account when it restores users, but the replayed oplog may change that account's password. */
const usesRecoveryUser: Condition = (restore) => isFullLogical(restore) && restore.time !== null;

const revokesRecoveryUser: Condition = (restore, input) =>
  (usesRecoveryUser(restore, input) ||
    input.state.restore?.recoveryUser !== undefined ||
    restore.stage === 'releaseRecoveryUser') &&
  restore.location !== undefined &&
  isKnown(restore, input);

/** Saves the last writes before the members switch, with whichever method is saving the oplog. */
export const SAVE_OPLOG: Stages = [...SAVE_ARCHIVE, ...when(canSaveOplog, 'saveOplog')];

const START_EMPTY: Stages = [
  ...SAVE_OPLOG,
  'switchData',
  'initiateSets',
  'createUsers',
  ...when(isSharded, 'announceConfigPrimary', 'addShards'),
];

const PREPARE_PBM: Stages = [
  ...when(usesRecoveryUser, 'createRecoveryUser'),
  'startPbmAgents',
  ...when(isPitrOn, 'stopPitr'),
  ...when(needsStorage, 'attachStorage'),
];

const RESET_USERS = when(
  isTouched,
  'resetUsers',
  ...when((restore, input) => restore.switches && isReplicaSet(restore, input), 'announcePrimary'),
);

const REVOKE_ACCESS = when(isTouched, ...when(isDamaged, 'revokeAccess'));

const AFTER_PBM: Stages = [
  ...UNBLOCK_WRITES,
  // With spec.backup, the backup planner replaces PBM's config instead.
  ...when(
    (restore, input) =>
      input.desired.backup === undefined && restore.location !== undefined && isKnown(restore, input),
    'detachStorage',
  ),
  ...when(isSharded, ...when(hasCompleteData, 'resumeBalancer')),
  ...when(revokesRecoveryUser, 'releaseRecoveryUser', 'dropRecoveryUser'),
  ...REAPPLY_USERS,
];

/** All data from a logical backup, into empty data directories. */
const LOGICAL: Procedure = {
  load: [
    'verifyBackup',
    ...SAFETY_BACKUP,
    ...START_EMPTY,
    ...PREPARE_PBM,
    'blockWrites',
    ...when(isSharded, 'stopRouters'),
    'restoreData',
  ],
  access: RESET_USERS,
  check: SETTINGS_AND_CHECK,
  cleanup: [
    ...REVOKE_ACCESS,
    ...AFTER_PBM,
    // For agents that lack `restoreSettings`. Last, because the write concern may need a member that is down.
    ...when(
      (restore, input) =>
        restore.defaultConcerns !== undefined &&
        restore.restoredSettings === undefined &&
        hasCompleteData(restore, input),
      'setDefaultConcerns',
    ),
  ],
};

/** All data from a logical backup, into the running members: for a new clone, and for agents that cannot switch directories. */
const LOGICAL_IN_PLACE: Procedure = {
  load: [
    'verifyBackup',
    ...SAFETY_BACKUP,
    ...when(pbmMayRun, 'stopPbmAgents'),
    ...when(isRollback, 'createUsers'),
    ...PREPARE_PBM,
    'suspendUsers',
    'blockWrites',
    'dropData',
    ...when(isSharded, 'stopRouters', 'dropShardData'),
    'restoreData',
  ],
  access: RESET_USERS,
  check: SETTINGS_AND_CHECK,
  cleanup: [...REVOKE_ACCESS, ...AFTER_PBM],
};

/** Selected namespaces from a logical backup, into the running members. */
const SELECTIVE: Procedure = {
  load: [
    'verifyBackup',
    ...SAFETY_BACKUP,
    ...when(pbmMayRun, 'stopPbmAgents'),
    ...PREPARE_PBM,
    'blockWrites',
    'dropData',
    ...when(isSharded, 'stopRouters'),
    ...when(({ dropOnly }) => !dropOnly, 'restoreData'),
  ],
  access: [],
  check: CHECK_RESULT,
  cleanup: AFTER_PBM,
};

/** PBM replaces the data files. While its outcome is unknown, mongod must stay down. */
const PHYSICAL: Procedure = {
  load: [
    'verifyBackup',
    ...SAFETY_BACKUP,
    ...when(({ switches }) => switches, ...START_EMPTY),
    ...when(({ switches }) => !switches, ...when(pbmMayRun, 'stopPbmAgents')),
    ...PREPARE_PBM,
    ...when(isSharded, 'stopRouters'),
    'restoreData',
  ],
  access: when(isKnown, ...RESET_USERS),
  check: SETTINGS_AND_CHECK,
  cleanup: [...when(isKnown, ...REVOKE_ACCESS), ...AFTER_PBM],
};

export function pbmProcedure({ source, namespaces, switches }: ActiveRestore): Procedure {
  if (source?.physical) return PHYSICAL;
  if (namespaces.length > 0) return SELECTIVE;
  return switches ? LOGICAL : LOGICAL_IN_PLACE;
}
