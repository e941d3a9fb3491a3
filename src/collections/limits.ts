import { type Bytes, KIB, MIB, MINUTE, type Millis } from '../base/units.ts';

/** The size that a cursor's batches aim at. From 1 MiB on, the agent gets each buffer from the kernel, which doubles the CPU time. */
export const BATCH_BYTES: Bytes = 896 * KIB;
export const BATCH_DOCUMENTS = 10_000;
/** For every command except those that scan a whole collection. */
export const COMMAND_TIMEOUT: Millis = 2 * MINUTE;
/** For listing all databases, or all collections of one. */
export const CATALOG_TIMEOUT: Millis = 10 * MINUTE;
/** A restore sends one insert at a time, so its batches are larger. */
export const RESTORE_BATCH_BYTES: Bytes = 4 * MIB;
export const RESTORE_WRITE_TIMEOUT: Millis = 5 * MINUTE;
