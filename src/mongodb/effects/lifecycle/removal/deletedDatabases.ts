/** Remembers what the clients of a deleted database have seen, for a later database with the same name. */
import { DAY, type Millis } from '../../../../base/units.ts';
import { keyOf } from '../../../../engine/informer.ts';
import { listAll } from '../../../../engine/listAll.ts';
import type { ObjectKey } from '../../../../engine/store.ts';
import { asPredecessor } from '../../../plan/core/activity/clients.ts';
import type { Predecessor } from '../../../plan/core/clientState.ts';
import { SCRATCH_ANNOTATION } from '../../../plan/protection/drill/summary.ts';
import type { Work } from '../../core/work.ts';

/** An internal kind of object, which the API does not serve. */
const KIND = 'DeletedDatabase';
/** No application keeps retrying for longer. */
const KEPT_FOR: Millis = 30 * DAY;

const recordKey = ({ desired: { namespace, name } }: Work): ObjectKey => ({ kind: KIND, namespace, name });

export async function recordDeletion(work: Work): Promise<void> {
  const { store, state, object, clock } = work;
  const hadClients = state.replicaSets.some(({ stage }) => stage === 'ready');
  if (!hadClients || object.metadata.annotations[SCRATCH_ANNOTATION] !== undefined) return;
  const key = recordKey(work);
  for (const record of await listAll(store, KIND, { namespace: key.namespace })) {
    const { name, creationTimestamp } = record.metadata;
    if (name === key.name || clock.now() - Date.parse(creationTimestamp) > KEPT_FOR)
      await store.update(keyOf(record), { delete: true });
  }
  await store.create({ ...key, spec: asPredecessor(state) });
}

export async function findPredecessor(work: Work): Promise<Predecessor | undefined> {
  const record = await work.store.get(recordKey(work));
  return record?.spec as Predecessor | undefined;
}
