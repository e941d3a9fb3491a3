/**
 * The control plane's clock. It follows a jump of the system clock only once that has lasted, so a clock that is wrong for a moment
 * expires no backup early, and leaves no future time in a schedule, a lease or a lock.
 */
import { uptime } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';

/** A smaller change is a correction, and is followed at once. */
const JUMP: Millis = 5 * SECOND;
const FOLLOW_AFTER: Millis = 2 * MINUTE;

/** `sinceBoot` includes the time for which the machine was suspended, unlike the monotonic clock. */
export function steadyClock(
  system: Clock,
  log: Pick<Log, 'warn'>,
  sinceBoot: () => Millis = () => uptime() * SECOND,
): Clock {
  const monotonic = (): Millis => system.monotonic?.() ?? system.now();
  /** The time of day minus the monotonic time. */
  let offset = system.now() - monotonic();
  let suspended = sinceBoot() - monotonic();
  let jumpedAt: Millis | undefined;

  function countSuspension(): void {
    const total = sinceBoot() - monotonic();
    if (total - suspended > JUMP) offset += total - suspended;
    suspended = total;
  }

  function now(): Millis {
    const [time, elapsed] = [system.now(), monotonic()];
    const hasJumped = (): boolean => Math.abs(time - elapsed - offset) > JUMP;
    if (hasJumped() && jumpedAt === undefined) countSuspension();
    if (hasJumped() && jumpedAt === undefined) {
      jumpedAt = elapsed;
      log.warn('the system clock has jumped; Belay follows it if that lasts for two minutes', {
        jumpMillis: Math.round(time - elapsed - offset),
      });
    }
    if (hasJumped() && elapsed - (jumpedAt ?? elapsed) < FOLLOW_AFTER) return Math.floor(elapsed + offset);
    offset = time - elapsed;
    jumpedAt = undefined;
    return time;
  }

  return { now, monotonic, at: (time, call) => system.at(time - now() + system.now(), call) };
}
