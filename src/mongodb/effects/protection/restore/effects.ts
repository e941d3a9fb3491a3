import { BelayError, check } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import { namedSource } from '../../../../model/kinds/dataSource.ts';
import { parseDirectory } from '../../../../protocol/backupDirectory.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { safetySource, safetySpec } from '../../../plan/protection/restore/kept.ts';
import { cloneRestoreName } from '../../../plan/protection/restore/source.ts';
import { safetyBackupOf } from '../../../plan/protection/restore/state.ts';
import type { ActiveRestore, OwnDataStep, RestoreStep } from '../../../plan/protection/restore/types.ts';
import { setBalancer } from '../../changes/balancer/steps.ts';
import { command, commandAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { publish } from '../../core/memberConfigs.ts';
import { done, type EffectTable, failed, type Work } from '../../core/work.ts';
import { highestTermIn, listFolders } from '../backup/catalog/imports.ts';
import { createBackup } from '../backup/catalog/laterBackups.ts';
import { checkBackup, METHOD_STAGE_EFFECTS } from '../methods.ts';
import { DATA_EFFECTS } from './dataEffects.ts';
import { cloneSpec, isRestoreOpen } from './objects.ts';
import { compareVolume, findOwnData } from './ownData.ts';
import { checkResult, restoreSettings } from './settingsEffects.ts';
import { inputOf, NOT_RESTORABLE, setWriteBlock, stage } from './stage.ts';

export const RESTORE_EFFECTS: EffectTable<RestoreStep | OwnDataStep> = {
  ...DATA_EFFECTS,
  ...METHOD_STAGE_EFFECTS,
  findEarlierTerm,
  raiseTerm,
  findOwnData,
  compareVolume,
  queueClone,
  beginRestore,
  freezeWrites: setWriteBlock(true),
  takeSafetyBackup: stage((work, _, restore) =>
    createBackup(work, safetyBackupOf(restore), safetySpec(inputOf(work), restore)),
  ),
  verifySafetyBackup: stage(verifySafetyBackup),
  unblockWrites: setWriteBlock(false),
  stopRouters: stage((work, via) => publish(work, via, work.state.configVersion, { run: 'stopped' })),
  restoreSettings: stage(restoreSettings),
  dropIndexes: stage((work, via, { unfinishedIndexes: indexes = [] }) =>
    commandAs(work, via, 'backup', { kind: 'dropIndexes', indexes }),
  ),
  checkResult: stage(checkResult),
  resumeBalancer: stage((work, via, { balancer }) =>
    setBalancer(work, via, balancer?.enabled ?? true, balancer?.autoMerge),
  ),
};

/** Named after the backup prefix: a repeated step finds the same Restore, and pods that start empty again get a new one. */
async function queueClone(
  { object, state, store, informer }: Work,
  { attempt }: StepOf<'queueClone'>,
): Promise<Effect> {
  const { namespace, name } = object.metadata;
  const suffix = state.backupPrefix.slice(`${namespace}/${name}-`.length).slice(-8);
  const dataSource = namedSource(object.spec) ?? state.restore?.dataSource;
  check(dataSource !== undefined, 'restore', 'a clone needs spec.dataSource');
  const retry = attempt === undefined || attempt.number === 1 ? '' : `-${attempt.number}`;
  const key = { kind: 'Restore', namespace, name: `${cloneRestoreName({ name, uid: suffix })}${retry}` };
  const notBefore = Date.parse(object.metadata.creationTimestamp);
  const restore = { ...key, spec: cloneSpec(name, dataSource), notBefore };
  informer.upsert((await store.get(key)) ?? (await store.create(restore)));
  return done();
}

/** The cached object may be stale, and a Restore that was deleted or has ended must not run. */
async function beginRestore({ reading, store }: Work, { request }: StepOf<'beginRestore'>): Promise<Effect> {
  const cached = reading.restoreObjects?.find(({ metadata }) => metadata.uid === request.uid);
  const latest = cached === undefined ? null : await store.get(keyOf(cached));
  if (latest?.metadata.uid === request.uid && isRestoreOpen(latest)) return done();
  throw new BelayError('NotFound', `restore ${request.name} is no longer waiting`);
}

async function verifySafetyBackup(work: Work, _: string, restore: ActiveRestore): Promise<Effect> {
  const source = safetySource(inputOf(work), safetyBackupOf(restore));
  if ('unavailable' in source) throw new BelayError(NOT_RESTORABLE, source.unavailable);
  await checkBackup(work, source, restore.namespaces);
  return done();
}

/** Finds the election terms that running applications may have seen. */
async function findEarlierTerm(work: Work, { storage, parent }: StepOf<'findEarlierTerm'>): Promise<Effect> {
  const start = `${parent}/${work.desired.name}-`;
  const ownFirst = parseDirectory(work.state.backupPrefix).first;
  const earlier = (await listFolders(work, storage, start)).filter(({ prefix }) => {
    const { first } = parseDirectory(prefix);
    // The directories of `orders-eu` also begin with `orders-`.
    return first !== ownFirst && !first.slice(start.length).includes('-');
  });
  return done({ term: highestTermIn(earlier) });
}

/** Every result but success counts as a failure, so that the attempts are bounded. The command is idempotent. */
async function raiseTerm(work: Work, { via, term }: StepOf<'raiseTerm'>): Promise<Effect> {
  const { outcome } = await command(work, via, { kind: 'reopenReplicaSet', remove: [], epoch: term });
  if (outcome.kind === 'done') return { outcome };
  return failed(outcome.kind === 'failed' ? outcome.code : 'NoAnswer', outcome.message);
}
