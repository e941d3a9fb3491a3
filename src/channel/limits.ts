/** Limits and timeouts of the agent channel. */
import { type Bytes, HOUR, KIB, MIB, type Millis, SECOND } from '../base/units.ts';

/**
 * Changes when a message changes its meaning, and when reports stop listing the features that every agent has. The previous release's
 * control plane then refuses a new agent, instead of mistaking it for an old one. New optional fields do not change it.
 */
export const PROTOCOL_VERSION = 3;
/** The version that agents of the previous release speak. */
export const PREVIOUS_PROTOCOL_VERSION = 2;
/** Fits the hello of a host with 2,000 members. */
export const MAX_MESSAGE: Bytes = 16 * MIB;
/** Reports are delayed and coalesced above this many unsent bytes. */
export const BACKPRESSURE: Bytes = 1 * MIB;
/** Interval for rechecking a full send buffer. */
export const BACKPRESSURE_RETRY: Millis = 100;
/** Batches changes, so that an election causes one report. */
export const REPORT_DELAY: Millis = 10;
/** Shorter than common NAT idle timeouts. */
export const PING_INTERVAL: Millis = 15 * SECOND;
/** Two missed pings: the connection is dead. */
export const PINGS_MISSED = 2;
/** Pings are spread over this many groups to avoid bursts. */
export const PING_GROUPS = 15;
/** Initial reconnect backoff. */
export const RECONNECT_FIRST: Millis = 200;
export const RECONNECT_CAP: Millis = 5 * SECOND;
/** Backoff after the control plane has chosen another agent of the host, or has refused this one. */
export const REPLACED_WAIT: Millis = 30 * SECOND;
/** How long a refused agent may stay away before its host counts as absent. It tries again after `REPLACED_WAIT`. */
export const REFUSAL_LIFETIME: Millis = 4 * REPLACED_WAIT;
/** When a second connection of a host arrives, the first counts as dead unless it answers within this time. */
export const RIVAL_TIMEOUT: Millis = 8 * SECOND;
/** A connection that has not said hello by then is closed. */
export const HELLO_TIMEOUT: Millis = 10 * SECOND;
/** Requests in flight per host. */
export const MAX_REQUESTS = 512;
/** Allows for a durable write on a slow disk. */
export const EFFECT_TIMEOUT: Millis = 15 * SECOND;
/** Timeout of read-only requests. */
export const LOOK_TIMEOUT: Millis = 4 * SECOND;
/** An inspection connects to the seeds and then to the other members, any of which may not respond. */
export const INSPECTION_TIMEOUT: Millis = 18 * SECOND;
/** Added to a command's timeout for network latency. */
export const RESPONSE_GRACE: Millis = 2 * SECOND;
/** Fraction of the lifetime that is left when a certificate is renewed. */
export const RENEW_BELOW = 1 / 3;
/** Interval between certificate expiry checks. */
export const RENEW_CHECK: Millis = 1 * HOUR;
/** A join request or response holds a few certificates. */
export const MAX_JOIN_BODY: Bytes = 64 * KIB;
/** A join over a slow line. */
export const JOIN_TIMEOUT: Millis = 15 * SECOND;

/** Close codes of the socket (4000 to 4999 are for applications). */
export const CLOSE = { protocol: 4000, replaced: 4001, refused: 4002, shutdown: 4003 } as const;
