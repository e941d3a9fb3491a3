import type { Millis } from '../../../base/units.ts';

export { OBSERVATION_LIMIT, within } from '../../../base/within.ts';

/** Longer than the agent's own timeout, so it only catches a hung channel. */
export const EFFECT_LIMIT: Millis = 30_000;
/** Timeout for one database command, including an election. */
const COMMAND_LIMIT: Millis = 15_000;
/** For the login, and for the reads before and after the command. */
const COMMAND_MARGIN: Millis = 5_000;

/** How long to wait for a command: longer than any limit that the command gives the server. */
export const commandLimit = (command: { readonly kind: string; readonly maxTimeMillis?: Millis }): Millis =>
  Math.max(COMMAND_LIMIT, (command.maxTimeMillis ?? 0) + COMMAND_MARGIN);
