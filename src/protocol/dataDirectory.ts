/** A volume holds numbered data directories. mongod runs on one, and the others are set aside. The first is number 0. */
import type { Millis } from '../base/units.ts';

/** The least increase of the epoch. It is more than a forced reconfiguration adds to the config version. */
export const EPOCH_STEP = 200_000;

/** Says which restore keeps a directory, for a control plane that has lost its own record of it. */
export interface KeptNote {
  /** Of the Restore. */
  readonly uid: string;
  readonly name: string;
  readonly at: Millis;
  readonly keepForMillis: Millis;
  readonly generation: number;
  readonly directory: number;
  readonly hasData: boolean;
  /** An earlier restore had left the data incomplete. */
  readonly incomplete?: boolean;
}

/** The directory that a member must run on. Absent from its config until the first switch. */
export interface DataGoal {
  /** Increases with every switch, also with one back to an earlier directory. */
  readonly epoch: number;
  /** Created empty if the volume does not have it. */
  readonly directory: number;
  /** The directory in use before this switch. */
  readonly replaces: number;
  /** Delete `replaces` instead of setting it aside. */
  readonly discard?: boolean;
  /** The directory had data, so the member must not start if it is empty. */
  readonly existing?: boolean;
  /** The feature compatibility version of a replica set that is initiated on the directory. */
  readonly fcv?: string;
  /** The database's data generation, which the agent only reports back. */
  readonly generation: number;
  /** Also only reported back. Absent if the control plane or the agent was of Belay 0.2.0 at the last switch. */
  readonly kept?: readonly KeptNote[];
}

export interface DataFacts extends Pick<DataGoal, 'epoch' | 'directory' | 'generation' | 'kept'> {
  readonly setAside: readonly number[];
}

/** Deletes directories that are set aside. Refused after another switch. Needs no running process. */
export interface DiscardDataCommand {
  readonly kind: 'discardData';
  readonly epoch: number;
  readonly directories: readonly number[];
}
