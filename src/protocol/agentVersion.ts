/** The oldest agent that the control plane works with. */
import { compareVersions } from '../model/mongodb/series.ts';

/** The release before this one. Each release raises it, and empties the table in `features.ts`. */
export const OLDEST_AGENT = '0.7.0';

/** Whether the control plane refuses an agent that reports this version. */
export const isAgentTooOld = (version: string): boolean => compareVersions(version, OLDEST_AGENT) < 0;
