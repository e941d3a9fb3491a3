/** A Restore with `spec.restoreAs`. It adds collections to the running database, so it takes no lock and keeps no data. */

import type { Millis } from '../../../../base/units.ts';
import type { JobQueue, JobRecord } from '../../core/jobRecord.ts';
import type { EndedRestore, RestoreRequest } from '../restore/types.ts';

export interface CollectionRequest extends RestoreRequest {
  /** The new name, or the pattern of the new names. `namespaces` holds the old ones. */
  readonly restoreAs: string;
}

export interface ActiveCollectionRestore extends Omit<JobRecord, 'silentSince'> {
  readonly uid: string;
  readonly startedAt: Millis;
  /** Its agent runs the job. Null while no member can. */
  readonly member: string | null;
  /** Since when there has been no primary, no member, or no report from it. */
  readonly waitingSince?: Millis;
  /** By member, why it could not run the job. */
  readonly failures: Readonly<Record<string, string>>;
}

/** One runs at a time, because each may need the space of a whole snapshot. */
export type CollectionRestoreState = JobQueue<ActiveCollectionRestore, EndedRestore>;

export type CollectionRestoreStep =
  | { readonly kind: 'restoreCollection'; readonly member: string; readonly request: CollectionRequest }
  | { readonly kind: 'removeCollectionJob'; readonly member: string; readonly requestId: string };
