/** A Rehearsal runs sampled commands on a copy of the database. It changes no member, so it takes no lock. */

import type { Millis } from '../../../../base/units.ts';
import type { RehearsalResult, RehearsalSpec } from '../../../../model/kinds/rehearsal.ts';
import type { HostBuilds } from '../../../../model/mongodb/builds.ts';
import type { JobQueue, JobRecord } from '../../core/jobRecord.ts';
import type { RestoreSource } from '../restore/types.ts';

/** A Rehearsal object that has not ended. */
export interface RehearsalRequest {
  readonly uid: string;
  readonly name: string;
  readonly spec: RehearsalSpec;
  readonly createdAt: Millis;
  readonly cancelRequested: boolean;
  /** By connected host of the database. */
  readonly builds: Readonly<Record<string, HostBuilds>>;
}

/** Fixed when the rehearsal begins. */
export interface RehearsalSetup {
  readonly member: string;
  readonly backup: string;
  readonly fromVersion: string;
  readonly fromFCV: string;
  readonly toVersion?: string;
  readonly toFCV?: string;
}

export interface ActiveRehearsal extends JobRecord {
  readonly uid: string;
  readonly startedAt: Millis;
  readonly setup: RehearsalSetup;
}

export interface RehearsalOutcome {
  readonly state: 'Succeeded' | 'Failed' | 'Cancelled';
  readonly message: string;
  readonly result?: RehearsalResult;
  readonly warnings?: readonly string[];
}

export interface EndedRehearsal
  extends RehearsalOutcome,
    Partial<Pick<ActiveRehearsal, 'startedAt' | 'setup'>> {
  readonly uid: string;
  readonly at: Millis;
}

/** One runs at a time, because a member has one profiler. */
export interface RehearsalState extends JobQueue<ActiveRehearsal, EndedRehearsal> {
  /** The members whose own agent has yet to confirm that their profiler is restored. */
  readonly sampled: readonly string[];
}

export type RehearsalStep =
  | {
      readonly kind: 'startRehearsal';
      readonly member: string;
      readonly uid: string;
      readonly source: RestoreSource;
    }
  | { readonly kind: 'removeRehearsalJob'; readonly member: string; readonly requestId: string }
  | { readonly kind: 'endSampling'; readonly member: string };
