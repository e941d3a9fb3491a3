import type { Millis } from '../../../base/units.ts';
import type { Context } from '../../core/context.ts';

/** Resolves early if the signal aborts. */
export const pause = (context: Context, millis: Millis, signal: AbortSignal): Promise<void> =>
  signal.aborted ? Promise.resolve() : context.io.sleep(Math.max(0, millis), signal);
