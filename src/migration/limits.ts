import { type Bytes, KIB, MIB, MINUTE, type Millis, SECOND } from '../base/units.ts';

export const SMALLEST_BATCH_BYTES: Bytes = 16 * KIB;
/** The number of collections whose indexes are listed at once. */
export const CATALOG_LANES = 8;
/** The number of collections that are copied, changed, indexed or verified at once. */
export const COLLECTION_LANES = 4;

/** The copy and the verification stop after this time for a checkpoint and a round. */
export const SLICE: Millis = 5 * SECOND;
export const ROUND_INTERVAL: Millis = 500;
export const ROUND_IDS = 50_000;
/** The changed documents are fetched in groups of at most this number and size. */
export const FETCH_IDS = 800;
export const FETCH_BYTES: Bytes = 8 * MIB;
/** A collection whose failed documents have larger `_id`s in total is copied again. */
export const DEFERRED_BYTES: Bytes = MIB;
/** The verification stops for a round when it has this many mismatches. */
export const MISMATCHES = 20_000;

/** The catalogs are compared in full at this interval, or so that it takes this share of the time. */
export const CATALOG_INTERVAL: Millis = MINUTE;
export const CATALOG_TIME_SHARE = 0.02;
/** The interval at which an idle run saves its position, and asks for the source's oplog window. */
export const IDLE_INTERVAL: Millis = 10 * SECOND;

/** A migration is caught up if it had nothing to do this recently, and has less than this to do now. */
export const CAUGHT_UP_WITHIN: Millis = 15 * SECOND;
export const CAUGHT_UP_BYTES: Bytes = 16 * MIB;
/** A write that no majority has after this time shows that the source's replication has stalled. */
export const MAJORITY_DELAY: Millis = 5 * SECOND;
/** While the copy follows, the source's clients and index builds are listed at this interval. */
export const RISK_INTERVAL: Millis = 3 * SECOND;
/** The cutover begins once the source has had no writes for this long. */
export const QUIET_PERIOD: Millis = 3 * SECOND;

/** A run sends a write only in the first half of its lease. */
export const LEASE: Millis = 10 * SECOND;
export const STALL_LIMIT: Millis = 30 * MINUTE;
