/** The effects of the stages that only PBM's restores run. */
import { SYSTEM_USERNAMES } from '../../../../../model/kinds/user.ts';
import type { BackupJob } from '../../../../../protocol/backups.ts';
import { oldestVersion } from '../../../../plan/changes/users/users.ts';
import { systemPrefix } from '../../../../plan/core/activity/adoption.ts';
import { recoverySecret } from '../../../../plan/core/activity/restore.ts';
import { viewsOfSet } from '../../../../plan/core/cluster.ts';
import { primaryOf } from '../../../../plan/core/interpret.ts';
import { groupsOf, memberHost } from '../../../../plan/core/topology.ts';
import { isInKeyFile } from '../../../../plan/protection/backup/pbm/keys.ts';
import { isFullLogical } from '../../../../plan/protection/restore/method.ts';
import { foundingConfig } from '../../../../plan/protection/restore/pbm/stages.ts';
import type { PbmStage } from '../../../../plan/protection/restore/pbm/types.ts';
import { disabledUsers, loadingUsers } from '../../../../plan/protection/restore/returningUsers.ts';
import { filesNameOf, replicaSetMapping } from '../../../../plan/protection/restore/source.ts';
import { jobId } from '../../../../plan/protection/restore/stages.ts';
import { recoveryUserOf } from '../../../../plan/protection/restore/state.ts';
import type { ActiveRestore, StageStep } from '../../../../plan/protection/restore/types.ts';
import { invalidateRouterCaches } from '../../../changes/users/systemUsers.ts';
import { command, commandAs } from '../../../core/commands.ts';
import { systemUser } from '../../../core/systemUsers.ts';
import { type EffectTable, member, type StepEffect, type Work } from '../../../core/work.ts';
import { restoreConfig } from '../settingsEffects.ts';
import { inputOf, reopen, resetSystemUsers, resetUsers, setUsers, sourceStorageOf, stage } from '../stage.ts';
import { backupOf, reportDamage, verifyBackup } from './verify.ts';

const job = (
  build: (work: Work, restore: ActiveRestore) => BackupJob | Promise<BackupJob>,
): StepEffect<StageStep> =>
  stage(async (work, via, restore) =>
    command(work, via, {
      kind: 'startBackupJob',
      requestId: jobId(restore),
      job: await build(work, restore),
    }),
  );

const dropData = stage((work, via, { namespaces }) =>
  commandAs(work, via, 'backup', { kind: 'dropData', namespaces }),
);

const ownUsers = ({ state }: Work, restore: ActiveRestore): readonly string[] => [
  ...SYSTEM_USERNAMES.map((user) => systemPrefix(state) + user),
  recoveryUserOf(restore),
];

/** Applications log in as this system user too, and Belay does not need it during a restore. */
const isDatabaseAdmin = ({ state }: Work, user: string): boolean =>
  user === `${systemPrefix(state)}databaseAdmin`;

/** Blocks writes for a restore. A restore of collections also blocks the reads of their databases. */
const blockWrites = stage(async (work, via, restore) => {
  const databases = restore.namespaces.map((name) => name.slice(0, name.indexOf('.')));
  const blocksReads = databases.length > 0;
  const reads = blocksReads && { reads: { databases, except: ownUsers(work, restore) } };
  const effect = await commandAs(work, via, 'backup', { kind: 'setWriteBlock', blocked: true, ...reads });
  return (blocksReads && (await invalidateRouterCaches(work, via))) || effect;
});

const suspendUsers = (spared: typeof ownUsers): StepEffect<StageStep> =>
  stage(async (work, via, restore) => {
    const except = spared(work, restore);
    const effect = await commandAs(work, via, 'userAdmin', { kind: 'suspendUsers', except });
    if (!restore.routersStopped) await invalidateRouterCaches(work, via);
    return effect;
  });

export const PBM_STAGE_EFFECTS: EffectTable<Extract<StageStep, { kind: PbmStage }>> = {
  verifyBackup: stage((work, via, restore) => verifyBackup(work, via, restore).catch(reportDamage)),
  saveOplog: job(() => ({ kind: 'setPitr', enabled: false, saveRest: true })),
  initiateSets: stage((work, via, restore) =>
    command(work, via, {
      kind: 'initiate',
      config: foundingConfig(inputOf(work), restore, member(work, via).replicaSet),
    }),
  ),
  createUsers: stage((work, via) => resetSystemUsers(work, via, {}, (user) => !isDatabaseAdmin(work, user))),
  announceConfigPrimary: stage(reopen),
  addShards: stage((work, via, _, target) => {
    // addShard discovers the other members from the primary.
    const primary = primaryOf(viewsOfSet(inputOf(work), target))?.member;
    const shard = `${target}/${primary && memberHost(primary)}`;
    return commandAs(work, via, 'clusterAdmin', { kind: 'addShard', shard });
  }),
  createRecoveryUser: stage(async (work, via, restore) => {
    const user = recoveryUserOf(restore);
    const password = await work.credentials.ensurePassword(recoverySecret(work.state, user));
    const version = oldestVersion(work.state, work.desired);
    const backup = systemUser('backup', version, password, systemPrefix(work.state));
    return setUsers(work, via, { users: [{ ...backup, user }] });
  }),
  stopPitr: job(() => ({ kind: 'setPitr', enabled: false })),
  // PBM reads the oplog only from its main storage, so a profile would not do.
  attachStorage: job(async (work, restore) => ({
    kind: 'configure',
    storage: await sourceStorageOf(work, backupOf(restore)),
    ...(isInKeyFile(work.state, work.reading.backup?.sourceAccess) && { keyFile: true }),
    pitr: { enabled: false },
    resync: true,
    only: { backup: filesNameOf(backupOf(restore)), ...(restore.time !== null && { time: restore.time }) },
  })),
  suspendUsers: suspendUsers(({ state }, restore) => loadingUsers(state, restore)),
  blockWrites,
  dropData,
  dropShardData: dropData,
  restoreData: job(async (work, restore) => {
    const { time, namespaces } = restore;
    const source = backupOf(restore);
    const remap = replicaSetMapping(source, work.desired);
    const limits = groupsOf(work.desired).flatMap(
      ({ role, component }) => (role !== 'router' && component.memoryBytes) || [],
    );
    // The routers of a sharded cluster are stopped instead.
    const withholdsLogins = isFullLogical(restore) && work.desired.sharded === null;
    return {
      kind: 'restore',
      ...(limits.length > 0 && { memoryBytes: Math.min(...limits) }),
      backup: filesNameOf(source),
      ...(time === null ? {} : { time }),
      ...(namespaces.length === 0 ? {} : { namespaces }),
      ...(Object.keys(remap).length === 0 ? {} : { remap }),
      ...(restore.skipChecks && restore.failure === undefined && { skipChecks: true }),
      ...(withholdsLogins && { admittedUsers: loadingUsers(work.state, restore) }),
      ...(source.physical
        ? { physical: await sourceStorageOf(work, source) }
        : disabledUsers(inputOf(work), restore)),
    };
  }),
  resetUsers: stage(resetUsers),
  announcePrimary: stage(async (work, via, restore) => {
    if (restore.source?.physical) {
      const configured = await restoreConfig(work, via, restore);
      if (configured.outcome.kind !== 'done') return configured;
    }
    return reopen(work, via);
  }),
  revokeAccess: suspendUsers(ownUsers),
  detachStorage: stage((work, via) => command(work, via, { kind: 'clearPbmConfig' })),
  dropRecoveryUser: stage(async (work, via, restore) => {
    const user = recoveryUserOf(restore);
    const effect = await setUsers(work, via, { drop: [{ user, db: 'admin' }] });
    return { ...effect, also: { secretPrefixesToDelete: [recoverySecret(work.state, user)] } };
  }),
  setDefaultConcerns: stage((work, via, { defaultConcerns: concerns = {} }) =>
    commandAs(work, via, 'clusterAdmin', { kind: 'setDefaultConcerns', concerns }),
  ),
};
