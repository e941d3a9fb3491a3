import type { Millis } from '../../base/units.ts';
import type { FreshHealth } from '../../mongodb/plan/core/freshHealth.ts';
import type { InMaintenance } from '../../mongodb/plan/core/types.ts';
import type { FleetSpec, RequestedStepDown } from '../availability/index.ts';

/** Supplies the fleet as one part per topology, database or host. */
export interface FleetSource {
  /** The current parts by name. A later call may update the same map. */
  parts(now: Millis): ReadonlyMap<string, FleetSpec>;
  /**
   * Observes the members of a managed database (`namespace/name`) now, in bounded time. Members that do not answer are
   * left out. A source whose parts are always current does not need it.
   */
  observe?(database: string): Promise<ReadonlyMap<string, FreshHealth>>;
  /** Reports the name of each part that changes, at the latest during `parts`. */
  onChange(listener: (part: string) => void): () => void;
}

/** A maintenance task that holds a lock. A null `until` means until the task is deleted. */
export type Holder = Omit<InMaintenance, 'member'>;

/** The cached view of users' maintenance tasks that planners need. */
export interface TaskView {
  /** Primaries that must step down before a task is granted. */
  stepDownRequests(): readonly RequestedStepDown[];
  holderOf(node: string): Holder | null;
  hostHolderOf(host: string): Holder | null;
  /** A task that a backup of one of these replica sets has delayed. */
  waitingForBackup?(sets: readonly string[]): string | null;
}
