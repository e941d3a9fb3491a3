import type { Millis } from '../../../base/units.ts';

export { OBSERVATION_LIMIT, within } from '../../../base/within.ts';

/** Longer than the agent's own timeout, so it only catches a hung channel. */
export const EFFECT_LIMIT: Millis = 30_000;
/** Timeout for one database command, including an election. */
export const COMMAND_LIMIT: Millis = 15_000;
