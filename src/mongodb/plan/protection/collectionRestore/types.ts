/** A Restore that adds or replaces collections in the running database, or its undo. It stops no member, so it takes no lock. */

import type { Millis } from '../../../../base/units.ts';
import type { Revert } from '../../../../model/kinds/revert.ts';
import type { SwapPeriod } from '../../../../protocol/recovery.ts';
import type { JobQueue, JobRecord } from '../../core/jobRecord.ts';
import type { EndedRestore, RestoreRequest, SkippedSource, SourceStatus } from '../restore/types.ts';

export interface CollectionRequest extends RestoreRequest {
  /** The new name, or the pattern of the new names. `namespaces` holds the old ones. */
  readonly restoreAs: string;
  /** The collections that have the new names are set aside or, in a revert, their changed values are. */
  readonly replaces?: true;
  /** Single writes are taken back. Empty if `replaced` names a revert. */
  readonly revert?: Revert;
  /** The value of `spec.users`. With `Only`, no collection is copied. */
  readonly users?: 'Include' | 'Only';
  /** The request has no backup. It returns or drops the collections that the restore with the uid `by` has replaced. */
  readonly replaced?: { readonly action: 'undo' | 'drop'; readonly by: string };
}

/** The collections that a Restore has set aside in the database. */
export interface ReplacedCollections extends Pick<RestoreRequest, 'uid' | 'name' | 'namespaces'> {
  readonly at: Millis;
  readonly until: Millis;
  /** The restore failed, and its swap was not seen to begin. */
  readonly doubtful?: true;
  /** The Restore was a revert or its undo, so only the changed values are kept. */
  readonly isRevert?: true;
  /** See `KeptData.recovered`: the record of a take-over may lack the Restore, which is then created again. */
  readonly recovered?: 'pending' | 'recreated';
  /** From this time on, the replaced collections can no longer be returned, and are dropped. */
  readonly dropAt?: Millis;
}

export interface Swap extends SwapPeriod {
  /** The name of the Restore. */
  readonly restore: string;
  readonly namespaces: readonly string[];
}

export interface ActiveCollectionRestore extends Omit<JobRecord, 'silentSince'> {
  readonly uid: string;
  readonly startedAt: Millis;
  /** The member whose agent runs the job. Null while no member can. */
  readonly member: string | null;
  /** Since when there has been no primary, no member, or no report from it. */
  readonly waitingSince?: Millis;
  /** The job has begun to swap the collections. */
  readonly swapping?: true;
  /** The source with which the job was last sent, if several storages have the data. */
  readonly source?: SourceStatus;
  /** The sources in which a job has found damage. */
  readonly damaged?: readonly SkippedSource[];
  /** By member, why it could not run the job. */
  readonly failures: Readonly<Record<string, string>>;
}

export type EndedCollectionRestore = EndedRestore & Pick<ActiveCollectionRestore, 'swapping'>;

/** One runs at a time, because each may need the space of a whole snapshot. */
export type CollectionRestoreState = JobQueue<ActiveCollectionRestore, EndedCollectionRestore>;

export type CollectionRestoreStep =
  | { readonly kind: 'restoreCollection'; readonly member: string; readonly request: CollectionRequest }
  | { readonly kind: 'removeCollectionJob'; readonly member: string; readonly requestId: string };

export interface SetTtlsStep {
  readonly kind: 'setTtls';
  readonly via: string;
  readonly restore: string;
  /** The uid of the operation. */
  readonly operation: string;
}
