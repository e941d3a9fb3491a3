/** The names of steps in plans, progress and messages. The API and the journal keep the step's kind. */
import { textAt } from '../../../model/schema/paths.ts';

/** The released kinds of the steps that send a member's backup goal and start a backup job, whatever the method. */
export const GOAL_STEP = 'pbmGoal';
export const JOB_STEP = 'pbmJob';
/** The released retry action of a job that the agent accepted and that then failed. */
export const FAILED_JOB = 'pbmTask';

/** Kinds whose own words would mislead, or mean nothing to a user. */
const NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    adoptBackup: 'register backup',
    claimPbm: 'take over PBM',
    deleteRuntime: 'remove process',
    ensureCredentials: 'generate credentials',
    compareVolume: 'compare the volume with the storage',
    recordContinuation: 'record where the restored data came from',
    findFork: 'find where the history forked',
    saveAbandoned: 'save the abandoned writes from the archive',
    sealDirectory: 'mark the earlier backups as superseded',
    findOwnData: 'search the storage',
    forget: 'finish deletion',
    giveLogins: 'send passwords',
    import: 'provision',
    keepLogins: 'store passwords',
    lockSnapshot: 'lock member for snapshot',
    [GOAL_STEP]: 'configure backup agent',
    [JOB_STEP]: 'configure backups',
    [FAILED_JOB]: 'backup task',
    publish: 'configure',
    reconcileSystemUsers: 'update system users',
    reconfig: 'reconfigure',
    reload: 'restart',
    replaceServer: 'take over server',
    resetData: 'resync',
    returnPbm: 'give back PBM',
    rotateUsers: 'rotate passwords',
    setSuspend: 'suspend or resume',
    setTtls: 'set TTLs',
    stageLogins: 'generate passwords',
    stopReplacement: 'stop',
    switchBalancer: 'set balancer state',
  }),
);

/** Internal words in any other kind, so that a new step reads well without an entry above. */
const WORDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    fcv: 'FCV',
    goal: 'configuration',
    logins: 'passwords',
    pbm: 'backup',
    pitr: 'oplog backup',
    publish: 'configure',
    reconcile: 'update',
    reconfig: 'reconfigure',
    reload: 'restart',
    runtime: 'process',
    sets: 'replica sets',
    tls: 'TLS',
  }),
);

/** An imperative in lower case: `provision`, `step down`. It also names kinds from another release. */
export const stepName = (kind: string): string =>
  NAMES.get(kind) ??
  kind
    .split(/(?<=[a-z])(?=[A-Z])/)
    .map((word) => WORDS.get(word.toLowerCase()) ?? word.toLowerCase())
    .join(' ');

const NOUNS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    deleteRuntime: 'removal',
    deleteVolume: 'volume deletion',
    deploy: 'deployment',
    growVolume: 'volume expansion',
    import: 'provisioning',
    publish: 'configuration',
    reconfig: 'reconfiguration',
    reload: 'restart',
    resize: 'resizing',
    stepDown: 'step-down',
    upgrade: 'upgrade',
  }),
);

/** The step as the subject of a sentence: `provisioning of orders-1`. */
export const stepText = (kind: string, target: string): string =>
  `${NOUNS.get(kind) ?? `step "${stepName(kind)}"`} of ${target}`;

/** The target of a journal entry, with the version that tells an upgrade from its revert. */
export function journalTarget(entry: { step: string; target: string; detail?: unknown }): string {
  const version = entry.step === 'upgrade' && textAt(entry.detail, 'version');
  return version ? `${entry.target} to ${version}` : entry.target;
}
