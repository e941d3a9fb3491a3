import { type Bytes, MIB, MINUTE, type Millis, SECOND } from '../../base/units.ts';

/** A job has no other time limit. */
export const STALL_LIMIT: Millis = 30 * MINUTE;
/** The pause before a storage is read again. */
export const READ_RETRY: Millis = 3 * SECOND;
/** How often restic is started at least if the storage has errors. */
export const RESTIC_RUNS = 5;
/** It is also started again until a storage has failed for this long, because its own retries differ between releases. */
export const STORAGE_OUTAGE_LIMIT: Millis = 75 * MINUTE;
/** How long an aborted job may take to end. Above the time that restic gets to stop. */
export const ABORT_GRACE: Millis = 8 * SECOND;
/** How long a killed mongod is waited for. */
export const KILL_LIMIT: Millis = 5 * SECOND;
/** A removal of files fails when it has freed no space for this long. */
export const REMOVAL_LIMIT: Millis = 5 * MINUTE;
/** How often a job reports progress and checks the free space. */
export const WATCH_INTERVAL: Millis = SECOND;
/** A job gives up before it leaves the running member less space than this. */
export const SPACE_RESERVE: Bytes = 128 * MIB;
/** A temporary mongod needs this much for its journal files. */
export const WORKING_SPACE: Bytes = 200 * MIB;
/** The next proof begins after this time, even if the previous one is still running. */
export const LONGEST_TURN: Millis = 2 * MINUTE;
export const CLEANUP_TIMEOUT: Millis = 10 * SECOND;
/** A copy starts again after an election, without restoring the snapshot again. */
export const COPY_ATTEMPTS = 10;
export const COPY_RETRY: Millis = 3 * SECOND;
export const MAX_WARNINGS = 20;
