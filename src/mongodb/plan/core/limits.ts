/** The planner's limits and intervals. */
import { waitingPeriod } from '../../../base/periods.ts';
import { type Bytes, GIB, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { DEFAULT_TIMING } from '../../../model/kinds/timing.ts';

/** The delay before a permanently refused step is retried. */
export const RETRY_CAP: Millis = 10 * MINUTE;
/** The default of `spec.timing.certificateRenewBefore`, which also applies to the control plane's CA. */
export const CERTIFICATE_RENEWAL: Millis = DEFAULT_TIMING.certificateRenewBefore;

/** Warn below this fraction of free disk space, which at typical growth leaves days to react. */
export const SPACE_WARNING = 0.1;
/** The minimum interval between the two observations that confirm that a member has caught up. */
export const CATCH_UP_RECHECK: Millis = 1 * SECOND;
/** MongoDB's default port; the first the platform tries. */
export const FIRST_PORT = 27017;
/** The drivers' default `heartbeatFrequencyMS`: the time they need to rediscover a restarted member. */
export const DRIVER_HEARTBEAT: Millis = waitingPeriod(10 * SECOND);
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
/**
 * Time that a rollout waits for a router to confirm that the balancer is still stopped. It then continues, because the
 * routers may need the change to work again.
 */
export const ROUTER_RETURN: Millis = MINUTE;

/** Below this size of a snapshot's files, the additional starts of mongod outweigh the gain of seeding. */
export const WORTH_SEEDING: Bytes = GIB;
