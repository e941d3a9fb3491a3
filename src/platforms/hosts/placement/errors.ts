import type { Millis } from '../../../base/units.ts';
import { REQUEUE_PENDING } from '../../../mongodb/plan/limits.ts';
import type { PlacementError } from '../../../mongodb/plan/provisioning/types.ts';

type Wait = Extract<PlacementError, { kind: 'wait' }>;
type Blocked = Extract<PlacementError, { kind: 'blocked' }>;

export function wait(on: Wait['on'], now: Millis, detail: string, member?: string): Wait {
  return {
    kind: 'wait',
    on,
    until: now + REQUEUE_PENDING,
    detail,
    ...(member === undefined ? {} : { member }),
  };
}

export function blocked(
  by: Blocked['by'],
  needs: Blocked['needs'],
  detail: string,
  ...advice: Blocked['advice']
): Blocked {
  return { kind: 'blocked', by, needs, detail, advice };
}
