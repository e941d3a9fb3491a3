/** A heartbeat has no queue: a late one would claim that the control plane was working when it was not. Pure. */

import type { Readiness } from '../../../api/health.ts';
import { formatMoment, type Millis } from '../../../base/units.ts';
import { FIRST_RETRY } from './limits.ts';
import { EMPTY_OUTBOX, type Outbox, withFailure } from './outbox.ts';
import type { SendFailure } from './webhook.ts';

/** Why this control plane must not report that it works, if there is a reason. */
export function withheld({ store, agents, rolledBack }: Readiness): SendFailure | null {
  if (store !== 'ok') return { message: `withheld: the store fails with ${store}` };
  if (rolledBack) return { message: 'withheld: the store was rolled back' };
  return agents === 'ok' ? null : { message: 'withheld: this control plane is cut off from the agents' };
}

/** A time beyond the interval was set for a longer interval, or before the clock was turned back. */
export function beatTime(outbox: Outbox, generation: number, interval: Millis, now: Millis): Millis {
  const changed = outbox.failure !== null && outbox.failure.generation !== generation;
  return changed || outbox.sendAt > now + interval ? now : outbox.sendAt;
}

/** Stored before each heartbeat, which proves that the store accepts writes. It drops the alerts of an earlier format. */
export const withBeatStarted = ({ failure, delivered }: Outbox, now: Millis): Outbox => ({
  ...EMPTY_OUTBOX,
  failure,
  delivered,
  sendAt: now + FIRST_RETRY,
});

export function withBeatEnded(
  outbox: Outbox,
  { id, failure }: { readonly id: string; readonly failure: SendFailure | null },
  generation: number,
  interval: Millis,
  now: Millis,
): Outbox {
  if (failure === null)
    return {
      ...EMPTY_OUTBOX,
      sendAt: now + interval,
      delivered: [{ id, at: formatMoment(now), summary: 'heartbeat' }],
    };
  const failed = withFailure(outbox, failure, generation, now);
  return { ...failed, sendAt: Math.min(failed.sendAt, now + interval) };
}
