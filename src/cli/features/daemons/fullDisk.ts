import { setTimeout as sleep } from 'node:timers/promises';
import { asBelayError, isDiskFull } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { type Millis, SECOND } from '../../../base/units.ts';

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
