/** How a daemon starts and ends: on a full disk, on a signal, and when closing hangs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { asBelayError, isDiskFull } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { EXIT } from '../../core/exit.ts';

/** Below the 90 s after which systemd kills a service. */
export const SHUTDOWN_LIMIT: Millis = MINUTE;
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

/** `stopped` resolves at the first SIGINT or SIGTERM before `release`; a second one ends the process. */
export function untilSignal(): { readonly stopped: Promise<void>; readonly release: () => void } {
  const { promise: stopped, resolve } = Promise.withResolvers<void>();
  const release = (): void => void process.off('SIGINT', stop).off('SIGTERM', stop);
  function stop(): void {
    release();
    resolve();
  }
  process.once('SIGINT', stop).once('SIGTERM', stop);
  return { stopped, release };
}

/** Resolves when a container's main process gets its first SIGINT or SIGTERM. A repeated one does not interrupt the shutdown of mongod. */
export function untilContainerStops(): Promise<void> {
  // Time limits do not keep the process alive.
  setInterval(() => {}, MINUTE);
  // restic tests the owner of a lock with SIGHUP, and after a restart this process or a thread of it may have that id.
  process.on('SIGHUP', () => {});
  return new Promise((resolve) => process.on('SIGTERM', () => resolve()).on('SIGINT', () => resolve()));
}

/**
 * Exits the process. Work that the shutdown has given up must not hold a container for its grace
 * period. The delay lets an error be printed.
 */
export const exitSoon = (): void => void setTimeout(() => process.exit(), 100);

/** How long a start may continue after a signal. */
const START_GRACE: Millis = 10 * SECOND;

/**
 * Waits for a start, but only for a while after a signal. Members may run before the start has ended,
 * and need an orderly stop. But a start that waits for disk space must not outlast a signal.
 */
export const startedBefore = <T>(stopped: Promise<void>, starting: Promise<T>): Promise<T> =>
  Promise.race([starting, stopped.then(() => bounded(systemClock, starting, START_GRACE))]);

const RETRY: Millis = 3 * SECOND;

/** Starts a daemon that a full disk cannot end: startup waits for space, and a failed background write is logged. */
export async function surviveFullDisk<T>(log: Pick<Log, 'error'>, start: () => Promise<T>): Promise<T> {
  let reported = '';
  const report = (message: string, failure: unknown): void => {
    const error = asBelayError(failure).message;
    if (error === reported) return;
    reported = error;
    log.error(message, { code: 'DiskFull', error });
  };
  process.on('uncaughtException', (failure) => {
    if (isDiskFull(failure)) return report('a write failed because the disk is full', failure);
    process.stderr.write(`${failure?.stack ?? failure}\n`);
    process.exit(1);
  });
  for (;;) {
    try {
      return await start();
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      report('the disk is full; startup continues when there is space', failure);
      await sleep(RETRY);
    }
  }
}
