/** Says when the clocks of a host and of the control plane cannot both be right. */

import { EARLIEST_TIME } from '../base/clock.ts';
import { CLOCK_TOLERANCE } from '../base/uncertainTimes.ts';
import { formatDuration, MINUTE, type Millis } from '../base/units.ts';
import type { HostWarning } from './facts.ts';

export const CLOCK_WRONG = 'ClockWrong';
export const CORRECT_CLOCK =
  'correct the clock, as with timedatectl set-ntp true; Belay follows within three minutes, without a restart';

/** The least by which a host's clock is ahead, if the host read `time` between a request and its reply. */
export const offsetBetween = (time: Millis, sent: Millis, received: Millis): Millis =>
  time < sent ? time - sent : Math.max(0, time - received);

/** Undefined if the clocks agree and show a possible time. The text changes only with whole minutes. */
export function clockFinding(host: string, offset: Millis, now: Millis): HostWarning | undefined {
  const finding = (message: string): HostWarning => ({ code: CLOCK_WRONG, message, fix: CORRECT_CLOCK });
  if (now < EARLIEST_TIME)
    return finding(`the control plane's clock is wrong: it shows the year ${new Date(now).getUTCFullYear()}`);
  if (Math.abs(offset) < MINUTE - CLOCK_TOLERANCE) return undefined;
  const amount = formatDuration(Math.round(Math.abs(offset) / MINUTE) * MINUTE);
  return finding(
    `the clock of host ${host} is ${amount} ${offset > 0 ? 'ahead of' : 'behind'} the control plane's`,
  );
}
