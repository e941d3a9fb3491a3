/**
 * Keeps garbage collection cheap while much data passes through short-lived buffers. V8 counts buffers against the limit of
 * the old generation, but not when it schedules a collection of the young one. So it marked the whole heap for every 10 MiB of
 * oplog, which took more CPU time than the rest of the archive's work.
 */
import { setFlagsFromString } from 'node:v8';
import { type Bytes, MIB, type Millis, SECOND } from '../base/units.ts';

/** More than is in use at once, because a buffer that survives two collections moves to the old generation. */
const STEP: Bytes = 6 * MIB;
/** V8 chooses between 10 and 300, and the least for a program that creates few objects. */
const GROWTH_PERCENT = 100;
const CALM_AFTER: Millis = 30 * SECOND;

let sinceCollection: Bytes = 0;
let busy: NodeJS.Timeout | undefined;

function calmDown(): void {
  busy = undefined;
  setFlagsFromString('--heap-growing-percent=0');
}

/** Tells that buffers of this size have become garbage. */
export function discardedBuffers(bytes: Bytes): void {
  sinceCollection += bytes;
  if (sinceCollection < STEP) return;
  sinceCollection = 0;
  // Only the agent runs with `--expose-gc`.
  if (globalThis.gc === undefined) return;
  if (busy === undefined) setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
  busy = busy?.refresh() ?? setTimeout(calmDown, CALM_AFTER).unref();
  globalThis.gc({ type: 'minor' });
}
