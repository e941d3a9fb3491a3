/** What the work beside the reconciles shares. */

import type { Clock } from '../../../base/clock.ts';
import type { Millis } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { ApiDeps } from '../../deps.ts';
import { changeObject } from '../../objects/objects.ts';

/** Sets the annotations from which the status takes its problems. Undefined removes one. */
export async function annotate(
  deps: Pick<ApiDeps, 'store'>,
  cached: StoredObject,
  values: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  if (Object.entries(values).every(([name, value]) => cached.metadata.annotations[name] === value)) return;
  await changeObject(deps, keyOf(cached), ({ metadata }) => ({
    annotations: Object.fromEntries(
      Object.entries({ ...metadata.annotations, ...values }).flatMap(([name, value]) =>
        value === undefined ? [] : [[name, value]],
      ),
    ),
  }));
}

/** Pauses before each run of `work`, which must not reject. Returns a function that stops it. */
export function repeatEvery(clock: Clock, interval: Millis, work: () => Promise<void>): () => void {
  let [isStopped, cancel] = [false, (): void => {}];
  const schedule = (): void => {
    if (!isStopped) cancel = clock.at(clock.now() + interval, () => void work().then(schedule));
  };
  schedule();
  return () => {
    isStopped = true;
    cancel();
  };
}
