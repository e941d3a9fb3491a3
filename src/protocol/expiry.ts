/** Pausing the TTL monitor, which deletes expired documents. */
import type { z } from 'zod';
import { flag, number, object, time, type UnionOf } from './schema.ts';

/** Absent for a database that has never been paused. Not paused means as the member's options say. */
export const expiryGoal = object({
  paused: flag,
  /** When it was decided. The latest decision wins, also over a store that went back in time. */
  at: number,
});
export type ExpiryGoal = z.output<typeof expiryGoal>;

export const expiryFacts = object({
  paused: flag,
  at: time,
  /** The running process has confirmed the setting. */
  applied: flag,
});
export type ExpiryFacts = z.output<typeof expiryFacts>;

export const expiryCommands = {
  /** Changes the goal in the member's config and in its process, without a restart. Needs no running process. */
  setExpiry: { expiry: expiryGoal },
};
export type SetExpiryCommand = UnionOf<typeof expiryCommands>;
