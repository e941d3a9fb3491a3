/** A clock for tests that moves only when it is advanced. */

import type { Clock } from '../../../src/base/clock.ts';
import type { Millis } from '../../../src/base/units.ts';

export interface ManualClock extends Clock {
  /** Advances the clock and runs the due timers in order, including those that they set. */
  advance(duration: Millis): void;
}

export function manualClock(start: Millis = 1_000_000): ManualClock {
  let now = start;
  const due: { time: Millis; call: () => void }[] = [];
  return {
    now: () => now,
    at: (time, call) => {
      const entry = { time, call };
      due.push(entry);
      return () => {
        const index = due.indexOf(entry);
        if (index >= 0) due.splice(index, 1);
      };
    },
    advance: (duration) => {
      const end = now + duration;
      for (;;) {
        due.sort((a, b) => a.time - b.time);
        const next = due[0];
        if (!next || next.time > end) break;
        due.shift();
        now = Math.max(now, next.time);
        next.call();
      }
      now = end;
    },
  };
}
