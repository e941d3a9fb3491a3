/** The texts about oplog timestamps that are not the time of day. */
import { RANGE_ENDS } from './rangeEnd.ts';

export const WRONG_CLOCK = RANGE_ENDS.WrongClock;

/** Only the archive of a recovery window can be restored to its last position. */
export function clockSkewText(
  { from, to }: { readonly from: string; readonly to: string },
  hasWindow: boolean,
): string {
  const unaffected = hasWindow
    ? '; latest and oplog positions restore exactly'
    : '; new backups have all writes';
  return `the times between ${from} and ${to} cannot be restored: ${WRONG_CLOCK}${unaffected}; check the clocks of the members' hosts and of the control plane`;
}
