/** Lets the proofs of an agent's members run one after the other, because after an upgrade all of them are due at once. */
import { setTimeout as sleep } from 'node:timers/promises';
import { abortable } from '../../system/clock.ts';
import { LONGEST_TURN } from './limits.ts';

let lastTurn: Promise<unknown> = Promise.resolve();

/**
 * Resolves after the earlier turns, or when the job is `cancelled`. The turn lasts until the job has `ended`, but a job on a
 * hanging storage holds up the next one only for a while.
 */
export async function takeTurn(ended: AbortSignal, cancelled: AbortSignal): Promise<void> {
  const earlier = lastTurn;
  lastTurn = earlier.then(() => sleep(LONGEST_TURN, null, { signal: ended, ref: false })).catch(() => {});
  await abortable(earlier, cancelled).catch(() => {});
}
