import { keptBy } from '../../../plan/protection/restore/state.ts';
import { recreatedStatus } from '../../../plan/protection/restore/status.ts';
import type { DataStep } from '../../../plan/protection/restore/types.ts';
import type { Effect } from '../../core/effect.ts';
import { MANAGER_ANNOTATION } from '../../core/names.ts';
import { done, type Work } from '../../core/work.ts';

/** The Restore has ended, so it never runs. If another one has taken its name, the data expires only by time. */
export async function recreateRestore(
  { object, state, store, informer, clock }: Work,
  { uid, name }: Extract<DataStep, { kind: 'recreateRestore' }>,
): Promise<Effect> {
  const { metadata } = object;
  const key = { kind: 'Restore', namespace: metadata.namespace, name };
  const kept = keptBy(state, uid);
  if (kept === undefined || (await store.get(key)) !== null) return done({});
  const manager = metadata.annotations[MANAGER_ANNOTATION];
  informer.upsert(
    await store.create({
      ...key,
      annotations: manager === undefined ? {} : { [MANAGER_ANNOTATION]: manager },
      spec: { mongodbResourceRef: { name: metadata.name }, namespaces: kept.namespaces },
      status: { observedGeneration: 1, ...recreatedStatus(kept) },
      original: { uid, generation: 1, creationTimestamp: new Date(clock.now()).toISOString() },
    }),
  );
  return done({});
}
