/** The limits and intervals of maintenance locks. */
import { DAY, MINUTE, type Millis, SECOND } from '../../base/units.ts';

/** The duration of a lock whose request gives none (CMS: DefaultPermissionDuration). */
export const DEFAULT_DURATION: Millis = 5 * MINUTE;
/** The retry interval if the obstacle has no deadline, such as a member that is down (CMS: DefaultRetryTime). */
export const DEFAULT_RETRY: Millis = 5 * MINUTE;
/** A pending task becomes stale this long after its retry time. */
export const STALE_AFTER: Millis = 5 * MINUTE;
/** A State Storage ring counts as unavailable for this long after a replica starts. */
export const RING_SETTLE: Millis = 2 * MINUTE;
/** A released member counts as unavailable for this long, because its last report may predate the maintenance. */
export const MEMBER_SETTLE: Millis = 5 * SECOND;
/** The longest normal step-down, and the retry time of an action that waits for one. */
export const STEP_DOWN_TIME: Millis = 15 * SECOND;
/** The default percentage of unavailable nodes. 10 % would block a cluster of eight nodes. */
export const DEFAULT_LIMIT_PERCENT = 13;
/** The maximum number of names in a list within a message. */
export const NAMES_SHOWN = 5;
/** Bounds the size and cost of one request. */
export const MAX_ACTIONS = 100_000;
/** YDB's limits for a task's uid and description. */
export const MAX_UID_LENGTH = 128;
export const MAX_DESCRIPTION_LENGTH = 128;
/** The maximum length of a DNS name. */
export const MAX_HOST_LENGTH = 255;
/** The priority of manual approvals and outages, above that of any task. */
export const APPROVED_PRIORITY = -1_000_000;
/** Expired locks are stored with every decision, so their age and number are bounded. */
export const EXPIRED_LOCK_TTL: Millis = DAY;
export const EXPIRED_LOCKS_KEPT = 100;
