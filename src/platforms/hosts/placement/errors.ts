import { type Millis, SECOND } from '../../../base/units.ts';
import type { PlacementError } from '../../../mongodb/plan/lifecycle/provisioning/types.ts';

/** A host's report usually ends the wait sooner. */
const PLACEMENT_RETRY: Millis = 5 * SECOND;

type Wait = Extract<PlacementError, { kind: 'wait' }>;
type Blocked = Extract<PlacementError, { kind: 'blocked' }>;

export function wait(on: Wait['on'], now: Millis, detail: string, member?: string): Wait {
  return {
    kind: 'wait',
    on,
    until: now + PLACEMENT_RETRY,
    detail,
    ...(member === undefined ? {} : { member }),
  };
}

export function blocked(by: Blocked['by'], detail: string, ...advice: Blocked['advice']): Blocked {
  return { kind: 'blocked', by, detail, advice };
}
