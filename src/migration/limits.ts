import { type Bytes, MIB, MINUTE, type Millis } from '../base/units.ts';

/** The size that a cursor's batches aim at. */
export const BATCH_BYTES: Bytes = 2 * MIB;
export const BATCH_DOCUMENTS = 10_000;
/** For every command except those that scan a whole collection. */
export const COMMAND_TIMEOUT: Millis = 2 * MINUTE;
/** The number of collections whose indexes are listed at once. */
export const CATALOG_LANES = 8;
