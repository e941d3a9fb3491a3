/** The order of the stages for each method of restoring. `stages.ts` defines what a stage does. */

import { lacks, supports } from '../../../../protocol/features.ts';
import { awaitsClone, damageOf } from '../../core/activity/restore.ts';
import { stateOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import { backupLeader } from '../backup/agents.ts';
import { archiveObstacle, failureIn, isArchiving } from '../backup/archive/archive.ts';
import { continuedLag } from '../backup/archive/coverage.ts';
import { inventoryOf } from '../backup/pbm/agents.ts';
import { isContinuous } from '../backup/policy.ts';
import { hasPrimaries } from './members.ts';
import { reportedBalancer } from './settings.ts';
import type { ActiveRestore, RestoreStage } from './types.ts';

/** Evaluated when the stage before has ended. */
type Condition = (restore: ActiveRestore, input: PlannerInput) => boolean;

interface Conditional {
  readonly stage: RestoreStage;
  readonly needed: Condition;
}

type Stages = readonly (RestoreStage | Conditional)[];

/** A rollback runs the procedure that fits the kept data, from its beginning. */
interface Procedure {
  /** Replaces the data. A failure skips the rest of these stages. */
  readonly load: Stages;
  /** Gives Belay access to the data, also after a failure. */
  readonly access: Stages;
  /** Sets the settings and reads the result back. A failure before these stages skips them. */
  readonly check: Stages;
  /** Runs once the outcome is known. */
  readonly cleanup: Stages;
}

export type Section = keyof Procedure;

const SECTIONS: readonly Section[] = ['load', 'access', 'check', 'cleanup'];

const conditional = (entry: Stages[number]): Conditional =>
  typeof entry === 'string' ? { stage: entry, needed: () => true } : entry;

const when = (condition: Condition, ...stages: Stages): readonly Conditional[] =>
  stages.map(conditional).map(({ stage, needed }) => ({
    stage,
    needed: (restore, input) => condition(restore, input) && needed(restore, input),
  }));

const isSharded: Condition = (_, { desired }) => desired.sharded !== null;
const isReplicaSet: Condition = (_, { desired }) => desired.sharded === null;
const isRollback: Condition = ({ failure }) => failure !== undefined;
const isKnown: Condition = ({ outcome }) => outcome?.state !== 'Unknown';
const isTouched: Condition = ({ touched }) => touched;
const isDamaged: Condition = (_, { state }) => damageOf(state) !== undefined;
const hasCompleteData: Condition = ({ outcome }) =>
  outcome?.state === 'Succeeded' || outcome?.rolledBack === true;

const isPitrOn: Condition = (_, input) => {
  const pitr = inventoryOf(input)?.pitr;
  return pitr !== undefined && (pitr.enabled || pitr.running);
};

const canSaveOplog: Condition = (restore, input) =>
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

/** The backup is a copy of the data files. They have the cluster's settings and unfinished migrations, and no write block. */
export const hasDataFiles = ({ source }: ActiveRestore): boolean =>
  source?.snapshot !== undefined || source?.physical === true;

const isFullLogical = ({ source, namespaces }: ActiveRestore): boolean =>
  source?.physical === false && namespaces.length === 0;

/** PBM spares its own account when it restores users, but the replayed oplog may change that account's password. */
const usesRecoveryUser: Condition = (restore) => isFullLogical(restore) && restore.time !== null;

const revokesRecoveryUser: Condition = (restore, input) =>
  (usesRecoveryUser(restore, input) ||
    input.state.restore?.recoveryUser !== undefined ||
    restore.stage === 'releaseRecoveryUser') &&
  restore.location !== undefined &&
  isKnown(restore, input);

/** A restore that Belay 0.2.0 began has no `blocked`. */
const hasBlockedWrites: Condition = (restore, input) =>
  restore.blocked ??
  (restore.touched &&
    (restore.namespaces.length > 0 || (isFullLogical(restore) && isReplicaSet(restore, input))));

const SAFETY_BACKUP = when(
  ({ keeps, failure }) => keeps === 'backup' && failure === undefined,
  'freezeWrites',
  'takeSafetyBackup',
  'verifySafetyBackup',
);

const canSaveArchive: Condition = (_, input) =>
  input.all.some(isArchiving) && hasPrimaries(input) && failureIn(archiveObstacle(input)) === null;

const SAVE_OPLOG = [...when(canSaveArchive, 'saveArchive'), ...when(canSaveOplog, 'saveOplog')];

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
  ...when((restore, input) => restore.switches === true && isReplicaSet(restore, input), 'announcePrimary'),
);

/** The agents that would run the check support it. */
const canCheck: Condition = (_, { all }) =>
  !all.some(
    (view) => (isRouter(view.member) || stateOf(view) === 'PRIMARY') && lacks(view.facts, 'restoreChecks'),
  );

/** A rollback returns to data that may have had inconsistencies of its own. */
export const wantsCheck = ({ skipChecks, failure }: ActiveRestore): boolean =>
  !skipChecks && failure === undefined;

const CHECK_RESULT = when(canCheck, ...when(wantsCheck, 'checkResult'));

const SETTINGS_AND_CHECK: Stages = [...when(canCheck, 'restoreSettings'), ...CHECK_RESULT];

const REVOKE_ACCESS = when(isTouched, ...when(isDamaged, 'revokeAccess'));

const UNBLOCK_WRITES = when(
  (restore, input) => hasBlockedWrites(restore, input) && !isDamaged(restore, input),
  'unblockWrites',
);

const REAPPLY_USERS = when(
  (restore, input) => hasCompleteData(restore, input) && input.state.restore?.reopening === undefined,
  'reapplyUsers',
);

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
    ...when(({ switches }) => switches === true, ...START_EMPTY),
    ...when(({ switches }) => !switches, ...when(pbmMayRun, 'stopPbmAgents')),
    ...PREPARE_PBM,
    ...when(isSharded, 'stopRouters'),
    'restoreData',
  ],
  access: when(isKnown, ...RESET_USERS),
  check: SETTINGS_AND_CHECK,
  cleanup: [...when(isKnown, ...REVOKE_ACCESS), ...AFTER_PBM],
};

/** The AutoMerger follows the balancer unless it was set. */
const hasOtherBalancer: Condition = ({ balancer }, input) => {
  const now = reportedBalancer(input);
  return (
    now === undefined ||
    now.enabled !== balancer?.enabled ||
    (now.autoMerge ?? now.enabled) !== (balancer.autoMerge ?? balancer.enabled)
  );
};

/** The members normally prepare and compare the data before the restore begins. `reopenSet` resets the users. */
const SNAPSHOT: Procedure = {
  load: [
    ...SAFETY_BACKUP,
    ...SAVE_OPLOG,
    ...when(isSharded, 'stopRouters'),
    ...when(({ before }) => before !== 'prepare', 'switchData', 'loadSnapshot'),
    'openSnapshot',
  ],
  access: [],
  check: [
    ...when(canCheck, 'restoreSettings'),
    ...when(({ unfinishedIndexes = [] }) => unfinishedIndexes.length > 0, 'dropIndexes'),
    ...CHECK_RESULT,
  ],
  cleanup: [
    ...UNBLOCK_WRITES,
    ...when(isSharded, ...when(hasCompleteData, ...when(hasOtherBalancer, 'resumeBalancer'))),
    ...REAPPLY_USERS,
  ],
};

/** An undo or a rollback to data directories that were set aside. */
const KEPT_DIRECTORIES: Procedure = {
  load: [...SAVE_OPLOG, 'switchBack'],
  access: [],
  check: [],
  cleanup: REAPPLY_USERS,
};

function procedureOf({ source, namespaces, switches }: ActiveRestore): Procedure {
  if (source === null) return KEPT_DIRECTORIES;
  if (source.snapshot !== undefined) return SNAPSHOT;
  if (source.physical) return PHYSICAL;
  if (namespaces.length > 0) return SELECTIVE;
  return switches ? LOGICAL : LOGICAL_IN_PLACE;
}

export interface PlannedStage extends Conditional {
  readonly section: Section;
}

/** Every stage that the restore's method can have, in order. */
export function stagesOf(restore: ActiveRestore): readonly PlannedStage[] {
  const procedure = procedureOf(restore);
  return SECTIONS.flatMap((section) =>
    procedure[section].map((entry) => ({ ...conditional(entry), section })),
  );
}

export const followsOutcome = ({ section }: PlannedStage): boolean =>
  section === 'access' || section === 'cleanup';

/** The stages that follow the current one. Every restore begins at `verifyBackup`, also if its method lacks that stage. */
export function remainingStages(restore: ActiveRestore): readonly PlannedStage[] {
  const stages = stagesOf(restore);
  const later = stages.slice(stages.findIndex(({ stage }) => stage === restore.stage) + 1);
  return restore.outcome === undefined ? later : later.filter(followsOutcome);
}

export const includesStage = (stages: readonly PlannedStage[], name: RestoreStage): boolean =>
  stages.some(({ stage }) => stage === name);

/** The restore has gone past this stage of its method. */
export const isPast = (restore: ActiveRestore, name: RestoreStage): boolean =>
  restore.stage !== name &&
  includesStage(stagesOf(restore), name) &&
  !includesStage(remainingStages(restore), name);

/** For 30 seconds after a member dies, PBM still counts its agent, which may be the one that held the oplog lock. */
function isSlicing(input: PlannerInput): boolean {
  const inventory = inventoryOf(input);
  const down = input.all.filter(({ database }) => database === null).map(({ member }) => memberHost(member));
  return (
    inventory?.pitr.running === true && !inventory.nodes.some(({ ok, host }) => ok && down.includes(host))
  );
}

/** Warns if point-in-time recovery is on, and the last writes cannot be saved before the switch. */
export const unsavedOplogWarning = (input: PlannerInput, restore: ActiveRestore): string | null =>
  input.desired.backup?.pitr &&
  !awaitsClone(input.state) &&
  restore.switches &&
  restore.failure === undefined &&
  !(isContinuous(input)
    ? restore.stage === 'saveArchive' || (canSaveArchive(restore, input) && !failureIn(continuedLag(input)))
    : canSaveOplog(restore, input) && (supports(backupLeader(input)?.facts, 'saveOplog') || isSlicing(input)))
    ? 'the latest writes before the restore may be missing from the saved oplog'
    : null;
