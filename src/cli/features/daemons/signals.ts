import { formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { EXIT } from '../../core/exit.ts';

/** Below the 90 s after which systemd kills a service. */
const SHUTDOWN_LIMIT: Millis = MINUTE;
/** Time for the log to be written and for connections to close. */
const EXIT_GRACE: Millis = 5 * SECOND;

/** Closes a daemon, and ends the process even if `close` hangs or leaves a timer behind. The next start resumes its work. */
export async function shutDown(
  daemon: { close(): Promise<void> },
  limit: Millis = SHUTDOWN_LIMIT,
  grace: Millis = EXIT_GRACE,
): Promise<void> {
  const overdue = setTimeout(() => {
    process.stderr.write(`the shutdown did not finish within ${formatDuration(limit)}; exiting\n`);
    process.exit(EXIT.failed);
  }, limit);
  try {
    await daemon.close();
  } finally {
    clearTimeout(overdue);
    setTimeout(() => process.exit(), grace).unref();
  }
}

/**
 * `stopped` resolves at the first SIGINT or SIGTERM; a second one ends the process. Until then, or until `release`,
 * the process stays alive even without an open connection.
 */
export function untilSignal(): { readonly stopped: Promise<void>; readonly release: () => void } {
  let release = (): void => {};
  const stopped = new Promise<void>((resolve) => {
    const alive = setInterval(() => undefined, 2 ** 30);
    release = () => {
      clearInterval(alive);
      process.off('SIGINT', stop);
      process.off('SIGTERM', stop);
    };
    function stop(): void {
      release();
      resolve();
    }
    process.once('SIGINT', stop);
    process.once('SIGTERM', stop);
  });
  return { stopped, release };
}
