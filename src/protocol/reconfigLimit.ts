import { type Millis, SECOND } from '../base/units.ts';
import type { ReplSetConfig } from './facts.ts';

const DEFAULT_HEARTBEAT_TIMEOUT_SECS = 10;
const COMMIT_WAIT: Millis = 10 * SECOND;

/**
 * The `maxTimeMS` of a `replSetReconfig`. MongoDB's quorum check first waits `heartbeatTimeoutSecs` for a member whose host
 * is silent, and only then installs and commits the configuration.
 */
export const reconfigLimit = ({ settings }: Pick<ReplSetConfig, 'settings'>): Millis =>
  Number(settings?.['heartbeatTimeoutSecs'] ?? DEFAULT_HEARTBEAT_TIMEOUT_SECS) * SECOND + COMMIT_WAIT;
