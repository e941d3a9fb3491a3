/** Limits of the MCP endpoints, per control plane. */
import { type Bytes, DAY, MIB, MINUTE, type Millis, SECOND } from '../../../base/units.ts';

export const MAX_SESSIONS = 256;
export const MAX_SESSIONS_PER_TOKEN = 16;
export const SESSION_IDLE: Millis = DAY;
/** Each takes about 200 MB. */
export const MAX_PROCESSES = 6;
export const MAX_PROCESSES_PER_TOKEN = 3;
export const PROCESS_IDLE: Millis = 5 * MINUTE;
export const MAX_REQUESTS_PER_SESSION = 8;
/** Includes the time that a user takes to confirm a deletion. */
export const REQUEST_TIMEOUT: Millis = 5 * MINUTE;
export const QUERY_TIMEOUT: Millis = MINUTE;
export const MAX_RESULT: Bytes = 4 * MIB;
/** A session keeps its initialize request. */
export const MAX_INITIALIZE_LENGTH = 65_536;
/** Polled, because another control plane may rotate a password. */
export const SWEEP_INTERVAL: Millis = 5 * SECOND;
/** Below the timeout of common clients. */
export const INSTALL_WAIT: Millis = 40 * SECOND;
export const INSTALL_RETRY: Millis = 30 * SECOND;
