/** Pausing the TTL monitor, which deletes expired documents. */
import type { Millis } from '../base/units.ts';

/** Absent for a database that has never been paused. Not paused means as the member's options say. */
export interface ExpiryGoal {
  readonly paused: boolean;
  /** When it was decided. The latest decision wins, also over a store that went back in time. */
  readonly at: Millis;
}

export interface ExpiryFacts extends ExpiryGoal {
  /** The running process has confirmed the setting. */
  readonly applied: boolean;
}

/** Changes the goal in the member's config and in its process, without a restart. Needs no running process. */
export interface SetExpiryCommand {
  readonly kind: 'setExpiry';
  readonly expiry: ExpiryGoal;
}
