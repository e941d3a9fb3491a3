import { asBelayError, BelayError, check } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import type { RestoreCause } from '../../../../model/kinds/restoreCause.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import { lacks, supports } from '../../../../protocol/features.ts';
import { UNKNOWN } from '../../../../protocol/restoreCause.ts';
import { type StorageTarget, storageLocation } from '../../../../protocol/storage.ts';
import type { StorageResult } from '../../../../protocol/storageCommands.ts';
import { oldestVersion } from '../../../plan/changes/users/users.ts';
import { systemPrefix } from '../../../plan/core/activity/adoption.ts';
import { recoverySecret } from '../../../plan/core/activity/restore.ts';
import { findView, viewsOfSet } from '../../../plan/core/cluster.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { primaryOf, views } from '../../../plan/core/interpret.ts';
import type { PlannerInput } from '../../../plan/core/planner.ts';
import { groupsOf, memberHost } from '../../../plan/core/topology.ts';
import { workingRouter } from '../../../plan/lifecycle/sharding/routers.ts';
import { replicaSetMapping, selects } from '../../../plan/protection/restore/checks.ts';
import { safetySource, safetyType } from '../../../plan/protection/restore/kept.ts';
import { foundingConfig } from '../../../plan/protection/restore/members.ts';
import { replacedPasswords } from '../../../plan/protection/restore/replacedPasswords.ts';
import { savedBalancer } from '../../../plan/protection/restore/settings.ts';
import { jobId } from '../../../plan/protection/restore/stages.ts';
import { recoveryUserOf, safetyBackupOf } from '../../../plan/protection/restore/state.ts';
import type {
  ActiveRestore,
  BalancerSetting,
  RestoreSource,
  RestoreStep,
  StageStep,
} from '../../../plan/protection/restore/types.ts';
import { setBalancer } from '../../changes/balancer/steps.ts';
import { invalidateRouterCaches } from '../../changes/users/userCaches.ts';
import { command, commandAs, runAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { publish } from '../../core/memberConfigs.ts';
import { systemUser } from '../../core/systemUsers.ts';
import { done, type EffectTable, member, ref, type StepEffect, type Work } from '../../core/work.ts';
import { createBackup } from '../backup/catalog/laterBackups.ts';
import { storageHosts } from '../backup/storage/storageHosts.ts';
import { succeeded } from '../backup/storage/storages.ts';
import { DATA_EFFECTS, reopen, resetSystemUsers, setUsers } from './dataEffects.ts';
import { cloneSpec, isRestoreOpen } from './objects.ts';
import {
  CHECK_FAILED,
  checkResult,
  refreshSettings,
  restoreConfig,
  restoreSettings,
} from './settingsEffects.ts';
import { findEarlierTerm, raiseTerm } from './termEffects.ts';

type StageEffect = (work: Work, via: string, restore: ActiveRestore) => Promise<Effect>;

const NOT_RESTORABLE = 'BackupNotRestorable';

/** The check of a backup has refused it. */
class Refusal extends BelayError {
  readonly restoreCause: RestoreCause;

  constructor(message: string, cause: RestoreCause) {
    super(NOT_RESTORABLE, message);
    this.restoreCause = cause;
  }
}

/** A failed step records only a code and a message, so damage is passed on as the step's result. */
function reportDamage(failure: unknown): Effect {
  if (!(failure instanceof Refusal) || ['Unrelated', 'Unknown'].includes(failure.restoreCause.code))
    throw failure;
  return done({ restore: { damage: { message: failure.message, cause: failure.restoreCause } } });
}

/** Every stage is idempotent, so errors and lost replies alike are retried until its time limit. */
const stage =
  (effect: StageEffect): StepEffect<StageStep> =>
  async (work, { via }) => {
    const restore = work.state.restore?.active;
    check(restore !== undefined, 'restore', 'a restore step needs an active restore');
    const failed = (code: string, message: string): Effect => ({
      outcome: {
        kind: 'failed',
        code,
        message,
        retry: [NOT_RESTORABLE, CHECK_FAILED].includes(code) ? 'never' : 'later',
      },
    });
    try {
      const result = await effect(work, via, restore);
      const { outcome } = result;
      return outcome.kind === 'done'
        ? result
        : failed(outcome.kind === 'failed' ? outcome.code : 'NoAnswer', outcome.message);
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      return failed(code, message);
    }
  };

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
  commandAs(work, via, 'backup', (as) => ({ kind: 'dropData', as, namespaces })),
);

const setWriteBlock = (blocked: boolean): StepEffect<StageStep> =>
  stage((work, via) => commandAs(work, via, 'backup', (as) => ({ kind: 'setWriteBlock', as, blocked })));

const suspendUsers = stage(async (work, via, restore) => {
  const except = [
    ...SYSTEM_USERNAMES.map((user) => systemPrefix(work.state) + user),
    recoveryUserOf(restore),
  ];
  const effect = await commandAs(work, via, 'userAdmin', (as) => ({ kind: 'suspendUsers', as, except }));
  if (!restore.routersStopped) await invalidateRouterCaches(work, via);
  return effect;
});

export const RESTORE_EFFECTS: EffectTable<RestoreStep> = {
  ...DATA_EFFECTS,
  findEarlierTerm,
  raiseTerm,
  queueClone,
  beginRestore,
  verifyBackup: stage((work, via, restore) => verifyBackup(work, via, restore).catch(reportDamage)),
  freezeWrites: setWriteBlock(true),
  takeSafetyBackup: stage((work, _, restore) =>
    createBackup(work, safetyBackupOf(restore), { type: safetyType(work, restore) }),
  ),
  verifySafetyBackup: stage(verifySafetyBackup),
  saveOplog: job(() => ({ kind: 'setPitr', enabled: false, saveRest: true })),
  initiateSets: stage((work, via, restore) =>
    command(work, via, {
      kind: 'initiate',
      config: foundingConfig(inputOf(work), restore, member(work, via).replicaSet),
    }),
  ),
  createUsers: stage(resetSystemUsers),
  announceConfigPrimary: stage(reopen),
  addShards: (work, step) =>
    stage((_, via) => {
      // addShard discovers the other members from the primary.
      const primary = primaryOf(viewsOfSet(inputOf(work), step.target))?.member;
      const shard = `${step.target}/${primary && memberHost(primary)}`;
      return commandAs(work, via, 'clusterAdmin', (as) => ({ kind: 'addShard', as, shard }));
    })(work, step),
  createRecoveryUser: stage(async (work, via, restore) => {
    const user = recoveryUserOf(restore);
    const password = await work.credentials.ensurePassword(recoverySecret(work.state, user));
    const backup = systemUser(
      'backup',
      oldestVersion(work.state, work.desired),
      password,
      systemPrefix(work.state),
    );
    return setUsers(work, via, { users: [{ ...backup, user }] });
  }),
  stopPitr: job(() => ({ kind: 'setPitr', enabled: false })),
  // PBM reads the oplog only from its main storage, so a profile would not do.
  attachStorage: job(async (work, restore) => ({
    kind: 'configure',
    storage: await storageOf(work, sourceOf(restore)),
    pitr: { enabled: false },
    resync: true,
    only: { backup: sourceOf(restore).pbmName, ...(restore.time !== null && { time: restore.time }) },
  })),
  suspendUsers,
  blockWrites: setWriteBlock(true),
  unblockWrites: setWriteBlock(false),
  dropData,
  stopRouters: stage((work, via) => publish(work, via, work.state.configVersion, { run: 'stopped' })),
  dropShardData: dropData,
  restoreData: job(async (work, restore) => {
    const { time, namespaces } = restore;
    const source = sourceOf(restore);
    const remap = replicaSetMapping(source, work.desired);
    const limits = groupsOf(work.desired).flatMap(
      ({ role, component }) => (role !== 'router' && component.memoryBytes) || [],
    );
    return {
      kind: 'restore',
      ...(limits.length > 0 && { memoryBytes: Math.min(...limits) }),
      backup: source.pbmName,
      ...(time === null ? {} : { time }),
      ...(namespaces.length === 0 ? {} : { namespaces }),
      ...(Object.keys(remap).length === 0 ? {} : { remap }),
      ...(restore.skipChecks && restore.failure === undefined && { skipChecks: true }),
      ...(source.physical
        ? { physical: await storageOf(work, source) }
        : replacedPasswords(inputOf(work), restore)),
    };
  }),
  resetUsers: stage(resetSystemUsers),
  announcePrimary: stage(async (work, via, restore) => {
    // An agent of 0.3.0 leaves PBM's configuration, which cannot be changed while it lacks the mode of the default write concern.
    const input = inputOf(work);
    if (restore.source?.physical && supports(findView(input, via)?.facts, 'restoreChecks')) {
      const configured = await restoreConfig(work, via, restore, input);
      if (configured.outcome.kind !== 'done') return configured;
    }
    return reopen(work, via);
  }),
  restoreSettings: stage((work, via, restore) => restoreSettings(work, via, restore, inputOf(work))),
  dropIndexes: stage((work, via, { unfinishedIndexes: indexes = [] }) =>
    commandAs(work, via, 'backup', (as) => ({ kind: 'dropIndexes', as, indexes })),
  ),
  checkResult: stage((work, via, restore) => checkResult(work, via, restore, inputOf(work))),
  revokeAccess: suspendUsers,
  detachStorage: stage((work, via) => command(work, via, { kind: 'clearPbmConfig' })),
  resumeBalancer: stage((work, via, { balancer }) =>
    setBalancer(work, via, balancer?.enabled ?? true, balancer?.autoMerge),
  ),
  dropRecoveryUser: stage(async (work, via, restore) => {
    const user = recoveryUserOf(restore);
    const effect = await setUsers(work, via, { drop: [{ user, db: 'admin' }] });
    return { ...effect, also: { secretPrefixesToDelete: [recoverySecret(work.state, user)] } };
  }),
  setDefaultConcerns: stage((work, via, { defaultConcerns: concerns = {} }) =>
    commandAs(work, via, 'clusterAdmin', (as) => ({ kind: 'setDefaultConcerns', as, concerns })),
  ),
};

const inputOf = ({ state, desired, reading, clock }: Work): PlannerInput => ({
  state,
  desired,
  observed: reading,
  now: clock.now(),
  all: views(state, reading),
});

function sourceOf({ source }: ActiveRestore): RestoreSource {
  check(source !== null, 'restore', 'this stage needs a backup');
  return source;
}

const storageOf = (work: Work, source: RestoreSource): Promise<StorageTarget> =>
  work.storages.resolve(source.namespace, source.storage, source.prefix);

/** Named after the backup prefix: a repeated step finds the same Restore, and pods that start empty again get a new one. */
async function queueClone({ object, state, store, informer }: Work): Promise<Effect> {
  const { namespace, name } = object.metadata;
  const suffix = state.backupPrefix.slice(`${namespace}/${name}-`.length).slice(-8);
  const dataSource = object.spec.dataSource ?? state.restore?.dataSource;
  check(dataSource !== undefined, 'restore', 'a clone needs spec.dataSource');
  const key = { kind: 'Restore', namespace, name: `${name}-clone-${suffix}` };
  const notBefore = Date.parse(object.metadata.creationTimestamp);
  const restore = { ...key, spec: cloneSpec(name, dataSource), notBefore };
  informer.upsert((await store.get(key)) ?? (await store.create(restore)));
  return done({});
}

/** The cached object may be stale, and a Restore that was deleted or has ended must not run. */
async function beginRestore(
  { reading: observation, store }: Work,
  { request }: StepOf<'beginRestore'>,
): Promise<Effect> {
  const cached = observation.restoreObjects?.find(({ metadata }) => metadata.uid === request.uid);
  const latest = cached === undefined ? null : await store.get(keyOf(cached));
  if (latest?.metadata.uid === request.uid && isRestoreOpen(latest)) return done({});
  throw new BelayError('NotFound', `restore ${request.name} is no longer waiting`, { retry: 'later' });
}

async function verifySafetyBackup(work: Work, _: string, restore: ActiveRestore): Promise<Effect> {
  const source = safetySource(inputOf(work), safetyBackupOf(restore));
  if ('unavailable' in source) throw new BelayError(NOT_RESTORABLE, source.unavailable);
  if (source.snapshot !== undefined) await checkSnapshot(work, source);
  else await checkFiles(work, source, { time: null, namespaces: restore.namespaces });
  return done({});
}

/** A listing with the password finds the files that the snapshot's repository lacks. */
async function checkSnapshot(work: Work, source: RestoreSource): Promise<void> {
  const { storages, state } = work;
  const storage = await storageOf(work, source);
  const snapshots = await storages.snapshotAccess(source.namespace, source.storage);
  const { found } = succeeded(
    await storages.run({ kind: 'list', storage, snapshots }, storageHosts({ state })),
  );
  const listed = found.flatMap(({ backups }) => backups).find(({ name }) => name === source.pbmName);
  const problem = listed === undefined ? 'it is not on its storage' : listed.problem;
  if (problem) throw new BelayError(NOT_RESTORABLE, `snapshot ${source.name}: ${problem}`);
}

/** Reads the storage itself: PBM still lists the backups of an emptied bucket. */
async function checkFiles(
  work: Work,
  source: RestoreSource,
  { time, namespaces, skipChecks = false }: Pick<ActiveRestore, 'time' | 'namespaces' | 'skipChecks'>,
): Promise<Extract<StorageResult, { ok: true }>> {
  const hosts = storageHosts({ state: work.state });
  const unsupported = hosts.find((host) => lacks(work.agents.host(host)?.facts, 'backups'));
  if (unsupported !== undefined)
    throw new BelayError(
      NOT_RESTORABLE,
      `host ${unsupported} cannot restore backups: it runs the simulator or an older Belay`,
    );
  const storage = await storageOf(work, source);
  const result = await work.storages.run(
    {
      kind: 'verify',
      storage,
      backup: source.pbmName,
      namespaces,
      skipChecks,
      ...(time === null ? {} : { time }),
    },
    hosts,
  );
  if (!result.ok && result.pending) throw new BelayError('CheckInProgress', result.message);
  if (!result.ok && ['BackupIncomplete', 'OplogMissing'].includes(result.code))
    throw new Refusal(result.message, result.cause ?? UNKNOWN);
  if (!result.ok)
    throw new BelayError(
      ['StorageUnavailable', 'StorageNotMounted'].includes(result.code) ? result.code : NOT_RESTORABLE,
      result.message,
    );
  return result;
}

async function verifyBackup(work: Work, via: string, restore: ActiveRestore): Promise<Effect> {
  const { namespaces, failure, undo } = restore;
  const source = sourceOf(restore);
  const result = await checkFiles(work, source, restore);
  const absent = namespaces.filter(
    (selected) => !result.namespaces?.some((name) => selects([selected], name)),
  );
  // A safety backup lacks the collections that the restore has brought back.
  if (absent.length > 0 && (failure ?? undo) === undefined)
    throw new BelayError(NOT_RESTORABLE, `backup ${source.name} does not contain ${absent.join(', ')}`);
  if (failure === undefined) await checkSelection(work, via, restore, source, result.uuids ?? {});
  if (failure === undefined && namespaces.length === 0) await refreshSettings(work, inputOf(work));
  const found = {
    location: storageLocation(await storageOf(work, source)),
    dropOnly: absent.length > 0 && absent.length === namespaces.length,
  };
  if (work.desired.sharded === null || failure !== undefined) return done({ restore: found });
  const known =
    savedBalancer(inputOf(work), restore) ??
    (workingRouter(inputOf(work).all) === null ? { enabled: work.state.balancerSet?.on ?? true } : null);
  return done({ restore: { ...found, balancer: known ?? (await readBalancer(work, via)) } });
}

async function checkSelection(
  work: Work,
  via: string,
  { namespaces, time }: ActiveRestore,
  source: RestoreSource,
  uuids: Readonly<Record<string, string>>,
): Promise<void> {
  const names = namespaces.filter((name) => !name.endsWith('.*'));
  if (names.length === 0) return;
  // Their oplog entries are for system.buckets and system.views, which PBM cannot select.
  const view = names.find((name) => uuids[name] === '');
  if (view !== undefined && time !== null)
    throw new BelayError(
      NOT_RESTORABLE,
      `${view} is a time series collection or a view, which PBM cannot restore to a point in time by name; restore ${view.split('.')[0]}.* as a whole, or clone the database to that time and copy it`,
    );
  const collections = Object.fromEntries(names.map((name) => [name, uuids[name] ?? '']));
  const since = source.prefix === work.state.backupPrefix ? source.restoreTo : 0;
  const reply = await runAs(work, via, 'backup', (as) => ({
    kind: 'checkSelection',
    as,
    collections,
    since,
  }));
  if (reply.kind !== 'done') throw new BelayError('NoAnswer', reply.message);
  const { conflict } = reply.result;
  if (typeof conflict === 'string') throw new BelayError(NOT_RESTORABLE, conflict);
}

/** PBM turns the balancer off and then overwrites its settings with the backup's. */
async function readBalancer(work: Work, via: string): Promise<BalancerSetting> {
  const { database } = await work.agents.observe(ref(member(work, via)));
  const { balancer, autoMerge } = (database?.kind === 'reachable' ? database.router : undefined) ?? {};
  if (balancer == null) throw new BelayError('NoAnswer', `${via} does not report the state of the balancer`);
  return { enabled: balancer === 'full', ...(autoMerge === undefined ? {} : { autoMerge }) };
}
