/** The planner's limits and intervals. */
import { DAY, MINUTE, type Millis, SECOND } from '../../base/units.ts';

/** The initial backoff of a failed infrastructure step. */
export const RETRY_FIRST: Millis = 30 * SECOND;
/** The maximum backoff. Retries continue indefinitely at this interval. */
export const RETRY_CAP: Millis = 10 * MINUTE;
/** Consecutive failures after which the status reports KeepsFailing. */
export const RETRY_KEEPS_FAILING = 10;
/** The initial backoff of other steps, such as the repair of system users. */
export const REPAIR_FIRST: Millis = 1 * SECOND;
/** The maximum backoff of those steps. */
export const REPAIR_CAP: Millis = 1 * MINUTE;
/** The requeue interval with pending work. Events usually trigger a reconcile sooner. */
export const REQUEUE_PENDING: Millis = 5 * SECOND;
/** The requeue interval of a converged cluster. */
export const REQUEUE_CONVERGED: Millis = 30 * SECOND;
/** A secondary with more replication lag is unhealthy. */
export const LAG_LIMIT: Millis = 10 * SECOND;
/** Certificates are renewed this long before they expire. */
export const CERTIFICATE_RENEWAL: Millis = 30 * DAY;

/** Warn below this fraction of free disk space, which at typical growth leaves days to react. */
export const SPACE_WARNING = 0.1;
/** The minimum interval between the two observations that confirm that a member has caught up. */
export const CATCH_UP_RECHECK: Millis = 1 * SECOND;
/** MongoDB's default port; the first the platform tries. */
export const FIRST_PORT = 27017;
/** The drivers' default `heartbeatFrequencyMS`: the time they need to rediscover a restarted member. */
export const DRIVER_HEARTBEAT: Millis = 10 * SECOND;
/** How long the election after a planned step-down may take before the cluster is Degraded. */
export const ELECTION_GRACE: Millis = 15 * SECOND;
/** How long the members' reports may disagree after a planned restart or step-down. */
export const HEARTBEAT_GRACE: Millis = 10 * SECOND;
/** MongoDB's limit on voting members in a replica set. */
export const MAX_VOTERS = 7;
/** The hash of a user that may or may not have been created. It is still dropped with its document. */
export const UNCONFIRMED = '';
/** The time within which all routers report a balancer change made through one of them. */
export const BALANCER_PROPAGATION: Millis = 30 * SECOND;
