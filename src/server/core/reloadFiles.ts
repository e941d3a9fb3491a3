/** Follows files that another program renews. */
import { asBelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { RepeatedTasks } from '../../engine/tasks.ts';

/** Polled, because a file watch misses the symlink swaps of Kubernetes and certbot. */
const RELOAD_EVERY: Millis = 10 * SECOND;

/** Reads and applies until the returned function is called. Each new failure is logged once, as `warning`. */
export function reloadFiles<T>(
  { backgroundTasks, log }: { readonly backgroundTasks: RepeatedTasks; readonly log: Log },
  warning: string,
  read: () => Promise<T>,
  apply: (content: T) => void | Promise<void>,
): () => void {
  let reported = '';
  let stopped = false;
  const stop = backgroundTasks.repeat('files', RELOAD_EVERY, async () => {
    try {
      const content = await read();
      if (!stopped) await apply(content);
      reported = '';
    } catch (failure) {
      const { message } = asBelayError(failure);
      if (message !== reported) log.warn(warning, { reason: message });
      reported = message;
    }
  });
  return () => {
    stopped = true;
    stop();
  };
}
