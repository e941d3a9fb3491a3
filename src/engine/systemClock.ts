import type { Clock } from '../base/clock.ts';
import type { Millis } from '../base/units.ts';

/** The maximum delay of `setTimeout`. */
const LONGEST: Millis = 2 ** 31 - 1;

/** Real time. Its timers do not keep the process alive. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  at: (time, call) => {
    let timer: NodeJS.Timeout;
    const arm = (): void => {
      const wait = Math.max(0, time - Date.now());
      timer = setTimeout(wait > LONGEST ? arm : call, Math.min(wait, LONGEST));
      timer.unref();
    };
    arm();
    return () => clearTimeout(timer);
  },
};
