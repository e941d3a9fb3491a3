import { type Bytes, KIB, MINUTE, type Millis } from '../base/units.ts';

/** The size that a cursor's batches aim at. From 1 MiB on, the agent gets each buffer from the kernel, which doubles the CPU time. */
export const BATCH_BYTES: Bytes = 896 * KIB;
export const BATCH_DOCUMENTS = 10_000;
/** For every command except those that scan a whole collection. */
export const COMMAND_TIMEOUT: Millis = 2 * MINUTE;
