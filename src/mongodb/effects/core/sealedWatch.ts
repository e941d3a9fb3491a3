/**
 * Polls for secrets changed by another control plane on the same store, so that reconciles need not reread every
 * password.
 */

import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { Store } from '../../../engine/store.ts';
import { NAMED_SECRETS } from './names.ts';

const POLL_INTERVAL: Millis = 30 * SECOND;

export interface SealedWatchOptions {
  readonly store: Pick<Store, 'sealedMarks'>;
  /** The secrets to watch. Defaults to those named in documents. */
  readonly prefix?: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Called for each secret created, changed or deleted since the last poll. */
  readonly changed: (name: string) => void;
  /** Called after the first poll. Values cached before it may be stale. */
  readonly ready: () => void;
}

/** Returns a function that stops polling. */
export function watchSealed(options: SealedWatchOptions): () => void {
  const { store, clock, log, changed, ready } = options;
  let known: ReadonlyMap<string, string> | null = null;
  let stopped = false;
  let cancel = (): void => {};
  const look = async (): Promise<void> => {
    try {
      const marks = await store.sealedMarks(options.prefix ?? NAMED_SECRETS);
      if (stopped) return;
      if (known === null) ready();
      else for (const name of differences(known, marks)) changed(name);
      known = marks;
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      if (!stopped) log.warn('failed to check secrets', { code, error: message });
    }
    if (!stopped) cancel = clock.at(clock.now() + POLL_INTERVAL, () => void look());
  };
  void look();
  return () => {
    stopped = true;
    cancel();
  };
}

function differences(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): readonly string[] {
  const came = [...after].filter(([name, mark]) => before.get(name) !== mark).map(([name]) => name);
  return [...came, ...[...before.keys()].filter((name) => !after.has(name))];
}
