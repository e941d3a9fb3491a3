/** Proofs restore a part of each snapshot beside the running database. They take no lock, and yield to all other jobs. */
import type { RestorePoint } from '../../../../base/oplogPosition.ts';
import type { Millis } from '../../../../base/units.ts';
import type { Proof, ProofVerdict } from '../../../../model/kinds/proof.ts';
import type { JobRecord } from '../../core/jobRecord.ts';
import type { RestoreSource } from '../restore/types.ts';

/** The replica sets of a snapshot are proven one after the other, each on one of its own members. */
export interface ActiveProof extends JobRecord {
  /** The uid of the Backup. */
  readonly uid: string;
  readonly setup: string;
  /** Null if no oplog follows the snapshot. */
  readonly target: RestorePoint | null;
  /** The proof stands in for a new snapshot. */
  readonly wholeOplog?: true | undefined;
  /** The verdicts of the earlier replica sets. Their number is the index of the current one. */
  readonly verdicts: readonly ProofVerdict[];
  readonly member: string;
  readonly requestId: string;
  /** The current replica set has failed once. Only a second failure counts. */
  readonly isRepetition?: true;
}

/** The last proofs on a storage have ended without a verdict. */
export interface Postponement {
  readonly since: Millis;
  readonly at: Millis;
  readonly member: string;
  readonly reason: string;
}

export interface ProofState {
  readonly active?: ActiveProof | undefined;
  /** The results that the Backup objects do not show yet. */
  readonly results: readonly { readonly uid: string; readonly proof: Proof }[];
  /** The postponed proofs, by storage. */
  readonly postponedOn?: Readonly<Record<string, Postponement>>;
}

export type ProofStep =
  | {
      readonly kind: 'startProof';
      readonly member: string;
      readonly proof: ActiveProof;
      readonly source: RestoreSource;
    }
  | { readonly kind: 'removeProofJob'; readonly member: string; readonly requestId: string };
