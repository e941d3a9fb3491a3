import type { Bytes, Millis } from '../../../../base/units.ts';
import type { CutoverRecord, MigrationJobFailure } from '../../../../protocol/migration.ts';
import type { JobRecord } from '../../core/jobRecord.ts';

/**
 * Exists only in a database that was created with `spec.migration`. A restored state can be older than the cutover, so
 * the agent decides from a record in the database itself whether it may still copy.
 */
export interface MigrationState {
  /** An agent has confirmed the write block. */
  readonly blocked?: true | undefined;
  /** The `copyId` of the data that has been verified and has caught up at least once. */
  readonly verified?: string | undefined;
  /** The uid of the last RestartMigration. */
  readonly restart?: string | undefined;
  readonly job?: AssignedJob | undefined;
  /** The last failure of the job, until an attempt gets further. */
  readonly failure?: (MigrationJobFailure & { readonly doneBytes: Bytes }) | undefined;
  /** `seenAt` is on the control plane's clock. */
  readonly cutover?: (CutoverRecord & { readonly seenAt: Millis }) | undefined;
}

export interface AssignedJob extends JobRecord {
  readonly id: string;
  readonly member: string;
}

export type MigrationStep =
  /** `starts`: the job is not running. Otherwise the step only changes its controls. */
  | { readonly kind: 'runMigration'; readonly member: string; readonly id: string; readonly starts: boolean }
  | { readonly kind: 'stopMigration'; readonly member: string };
