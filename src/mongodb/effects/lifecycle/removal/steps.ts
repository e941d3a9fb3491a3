import { BelayError, ignoring } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import { DELETED_SOURCE_ANNOTATION } from '../../../../model/kinds/deletion.ts';
import type { Preservation } from '../../../../protocol/integrity.ts';
import { dataForkOf } from '../../../plan/core/activity/forks.ts';
import { mayHoldOnlyCopy } from '../../../plan/core/damage.ts';
import type { RemovalStep } from '../../../plan/lifecycle/removal/types.ts';
import type { Effect } from '../../core/effect.ts';
import { platform, resource } from '../../core/infrastructure.ts';
import {
  CLUSTER_FINALIZER,
  clusterSecrets,
  databaseCaSecrets,
  KEPT_ANNOTATION,
  LEFT_ANNOTATION,
  memberSecrets,
  USER_FINALIZER,
} from '../../core/names.ts';
import { isAbout } from '../../core/operationObjects.ts';
import { done, type EffectTable, member, type Work } from '../../core/work.ts';
import { recordDeletion } from './deletedDatabases.ts';

export const REMOVAL_EFFECTS: EffectTable<RemovalStep> = {
  setSuspend: (work, step) => setSuspend(work, step.suspend),
  deleteRuntime: async (work, step) =>
    done(await platform(work).deleteRuntime(resource(work, step.member, 'serviceId'), work)),
  // Also deletes a removed member's certificate. Deleting the database removes all secrets in a later step.
  deleteVolume: async (work, { member: name }) => {
    const volume = resource(work, name, 'volumeId');
    const fork = dataForkOf(work.state, member(work, name));
    const started = done(await platform(work).deleteVolume(volume, work, preservationOf(work, name), fork));
    if (member(work, name).stage !== 'removing') return started;
    return { ...started, also: { secretPrefixesToDelete: [memberSecrets(work.state.uid, name)] } };
  },
  deleteSecrets: ({ state }) => ({
    ...done(),
    also: { secretPrefixesToDelete: [clusterSecrets(state.uid)] },
  }),
  forget,
};

/** Only the deletion of the database with its volumes gives up the only copy of a write. */
function preservationOf(work: Work, name: string): Preservation | undefined {
  if (work.desired.deleting?.keepVolumes === false) return 'deleteAll';
  return mayHoldOnlyCopy(member(work, name)) ? 'keepData' : undefined;
}

/** Fails if the spec changed after planning, so that a stalled control plane reverts nothing. */
async function setSuspend({ store, informer, object }: Work, suspend: boolean): Promise<Effect> {
  const latest = await store.get(keyOf(object));
  if (latest === null || latest.metadata.uid !== object.metadata.uid)
    throw new BelayError('NotFound', 'the MongoDB no longer exists');
  const { spec } = latest;
  if (spec.suspend === suspend) return done({ generation: latest.metadata.generation });
  if (latest.metadata.generation !== object.metadata.generation)
    throw new BelayError('Conflict', 'the object was modified concurrently');
  const { [KEPT_ANNOTATION]: _, ...annotations } = latest.metadata.annotations;
  const change = { spec: { ...spec, suspend }, ...(suspend ? {} : { annotations }) };
  const changed = await store.update(keyOf(object), change, latest.metadata.resourceVersion);
  if (changed !== null) informer.upsert(changed);
  return done({ generation: changed?.metadata.generation ?? latest.metadata.generation });
}

/** Deletes the state and the finalizer in one transaction. */
async function forget(work: Work): Promise<Effect> {
  const { object } = work;
  await forgetOperations(work);
  await leaveUsers(work);
  await recordSource(work);
  await recordDeletion(work);
  const release = { key: keyOf(object), uid: object.metadata.uid, finalizer: CLUSTER_FINALIZER };
  const secretPrefixesToDelete = [clusterSecrets(work.state.uid), databaseCaSecrets(work.state.uid)];
  return { ...done(), also: { releases: [release], forgetState: true, secretPrefixesToDelete } };
}

/** A later cluster with the same name must not inherit these operations. */
async function forgetOperations({ informer, store, object }: Work): Promise<void> {
  for (const operation of informer.all('Operation')) {
    if (!isAbout(operation, object)) continue;
    await store.update(keyOf(operation), { finalizers: [], delete: true }).catch(ignoring('NotFound'));
  }
}

/** A later database with the same name must not inherit these users. In pods, Kubernetes resources decide who its users are. */
async function leaveUsers({ store, informer, object, reading }: Work): Promise<void> {
  if (object.spec.kubernetes !== undefined) return;
  for (const key of reading.userObjects.map((user) => keyOf(user.object))) {
    const { metadata } = (await store.get(key)) ?? {};
    // A user that was never applied has no finalizer, and is meant for the next database.
    if (!metadata?.finalizers.includes(USER_FINALIZER) || LEFT_ANNOTATION in metadata.annotations) continue;
    const annotations = { ...metadata.annotations, [LEFT_ANNOTATION]: object.metadata.uid };
    const left = await store.update(key, { annotations }, metadata.resourceVersion);
    if (left !== null) informer.upsert(left);
  }
}

/** Lets a clone bring the database back. In pods, only its Kubernetes resource can do that. */
async function recordSource({ backupIndex, store, object }: Work): Promise<void> {
  const { uid, labels } = object.metadata;
  const backups = backupIndex
    .backupsNaming(object.metadata)
    .filter(({ status }) => status?.source?.uid === uid);
  if (object.spec.kubernetes !== undefined) return;
  const record = JSON.stringify({ labels, spec: object.spec });
  for (const key of backups.map(keyOf)) {
    const { metadata } = (await store.get(key)) ?? {};
    if (metadata === undefined || metadata.annotations[DELETED_SOURCE_ANNOTATION] === record) continue;
    const annotations = { ...metadata.annotations, [DELETED_SOURCE_ANNOTATION]: record };
    await store.update(key, { annotations }, metadata.resourceVersion);
  }
}
