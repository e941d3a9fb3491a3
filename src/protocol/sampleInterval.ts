/** How often an agent samples the counters of its members. */
import { type Millis, SECOND } from '../base/units.ts';

export const SAMPLE_INTERVAL: Millis = 15 * SECOND;
