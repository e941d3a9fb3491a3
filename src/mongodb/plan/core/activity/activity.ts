/** One piece of long-running work, as other work and its messages see it. */

import type { ActivityKind } from '../../../../protocol/concurrency.ts';
import type { Obstacle } from '../obstacle.ts';

export interface Activity {
  readonly kind: ActivityKind;
  /** Follows "waiting for", such as `restore orders-1`. */
  readonly name: string;
  /** A clause, such as `restore orders-1 is running`. */
  readonly text: string;
  /** The command that ends the work. */
  readonly command?: string;
}

export const activity = (kind: ActivityKind, name: string, predicate = 'is running'): Activity => ({
  kind,
  name,
  text: `${name} ${predicate}`,
});

export function asObstacle(other: Activity | undefined): Obstacle | null {
  if (other === undefined) return null;
  return other.command === undefined ? other.text : { reason: other.text, command: other.command };
}
