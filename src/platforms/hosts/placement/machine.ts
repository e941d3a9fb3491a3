import type { ReservedPort } from '../../../base/address.ts';
import type { Millis } from '../../../base/units.ts';
import type { Observed, ObservedHost } from '../../../mongodb/plan/core/types.ts';

/** A host with the inputs of placement. */
export interface Machine extends ObservedHost {
  readonly schedulable: boolean;
  /** Set if the agent has not connected since the control plane started at this time. */
  readonly awaitedSince?: Millis;
  /** `Host.spec.firstPort`. */
  readonly firstPort: number | null;
  readonly executables: Readonly<Record<string, readonly string[]>>;
  readonly memberCount: number;
  /** Ports used by other databases. */
  readonly portsTaken: readonly ReservedPort[];
}

/** A platform's `place` only receives the hosts that the same platform observed. */
export const machinesOf = (observed: Observed): readonly Machine[] => observed.hosts as readonly Machine[];

export type PlacementInput = Parameters<Observed['place']>[0];
