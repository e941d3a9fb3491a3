/** The maintenance service's limits and intervals. */
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';

/** Attempts at a decision that conflicts with other control planes. One of them succeeds in each round. */
export const ATTEMPTS = 20;
/** The engine's pending lock request is dropped as abandoned unless it is repeated within this time. */
export const PENDING_REQUEST_TTL: Millis = 2 * MINUTE;
/** The minimum interval between writes that only refresh a pending lock request. */
export const PENDING_REQUEST_REFRESH: Millis = 30 * SECOND;
/** The delay before evaluating an undecided task found in the store. */
export const ADOPT_DELAY: Millis = 5 * SECOND;
/** The retry delay after a store failure. */
export const SWEEP_RETRY: Millis = 5 * SECOND;
/** Fleet parts up to this many nodes are compared by content, so that a health change needs no rebuild. */
export const SMALL_PART = 500;
/** An observation confirms a grant for this long; a decision that had to wait longer for its turn observes again. */
export const CONFIRMATION_AGE: Millis = 5 * SECOND;
/** Rounds of observation for one decision. After them, members that are still unconfirmed count as unknown. */
export const CONFIRMATION_ROUNDS = 3;
/** Databases observed at once, which keeps the requests to one host below the limit of its channel. */
export const OBSERVED_AT_ONCE = 64;
