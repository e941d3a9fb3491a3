/** The contract for jobs that recover data from a snapshot and the saved oplog. They run beside the member, also while it is down. */
import type { Secret } from '../base/secret.ts';
import { type Bytes, MIB, type Millis } from '../base/units.ts';
import type { PbmStorage } from './pbm.ts';

/** A job gives up when less memory than this is left. */
export const MEMORY_RESERVE: Bytes = 32 * MIB;
/** The available memory that a job needs, with the reserve. With less than `normal`, it uses smaller buffers and is slower. */
export const JOB_MEMORY: Readonly<Record<'normal' | 'small' | 'withoutReplay', Bytes>> = {
  normal: 600 * MIB,
  small: 280 * MIB,
  withoutReplay: 192 * MIB,
};

export interface RecoverySource {
  /** The source database's directory, which holds the repository and the oplog. */
  readonly storage: PbmStorage;
  readonly password: Secret<string>;
  /** restic's id. */
  readonly snapshot: string;
  /** The name under which the oplog is saved. */
  readonly replicaSet: string;
  /** The time of the snapshot's last write. */
  readonly restoreTo: Millis;
  /** The source's storage options that differ from their defaults. Absent: those of the member. */
  readonly fileLayout?: Readonly<Record<string, string>>;
}

/** Members that are prepared with equal seeds form a replica set without initial sync. */
export interface ReplicaSetSeed {
  /** The replica set configuration in Extended JSON, with `settings.replicaSetId`. */
  readonly config: Readonly<Record<string, unknown>>;
  readonly term: number;
  /** The time of the only oplog entry, unless the data is newer. */
  readonly at: Millis;
}

interface Recovery {
  readonly source: RecoverySource;
  /** Rounded down to the second. Writes made in that second are not restored. Absent: no saved oplog is replayed. */
  readonly time?: Millis;
  /** The result is not compared with the oplog or with the snapshot's settings record. */
  readonly skipChecks?: boolean;
}

export type RecoveryJob =
  /** Creates a data directory that is set aside under this number. It has the snapshot's users, and no PBM collections. */
  | (Recovery & {
      readonly kind: 'directory';
      readonly directory: number;
      readonly seed: ReplicaSetSeed;
    })
  /** Reads the whole snapshot and the oplog, and needs no disk space. */
  | (Recovery & { readonly kind: 'check' })
  /** Copies `db.collection` into the running database under a name that does not exist there. */
  | (Recovery & { readonly kind: 'collection'; readonly from: string; readonly to: string });

export type RecoveryCommand =
  /** Done once the job is on disk. Repeating it restarts a job that failed with the fault `transient`, and changes no other. */
  | { readonly kind: 'startRecovery'; readonly requestId: string; readonly job: RecoveryJob }
  /** Stops and forgets the job, and deletes its directory unless the member has switched to it. A copied collection stays. */
  | { readonly kind: 'cancelRecovery'; readonly requestId: string };

export const RECOVERY_STAGES = ['files', 'oplog', 'replay', 'finish', 'copy', 'indexes'] as const;
export type RecoveryStage = (typeof RECOVERY_STAGES)[number];

/** `source`: any member would fail. `member`: another member may succeed. `transient`: another attempt may succeed. */
export type RecoveryFault = 'source' | 'member' | 'transient';

/** An entry of `MemberFacts.recoveries`. A job is reported until it is cancelled, or the member switches to its directory. */
export interface RecoveryReport {
  readonly requestId: string;
  readonly kind: RecoveryJob['kind'];
  readonly directory?: number;
  /** A job that was running when its agent stopped has failed with the fault `transient`. */
  readonly state: 'running' | 'succeeded' | 'failed';
  readonly stage: RecoveryStage;
  /** The stage in words, the result, or the redacted error. */
  readonly message: string;
  /** Progress within the stage. The total is 0 if it is unknown. */
  readonly doneBytes: Bytes;
  readonly totalBytes: Bytes;
  readonly fault?: RecoveryFault;
  /** It gave up to leave the member enough memory. */
  readonly outOfMemory?: boolean;
  /** Identifies the last oplog entry in the result. It is equal on members with equal data. */
  readonly position?: string;
  /** How the result differs from the source, such as an index that was still being built. */
  readonly warnings?: readonly string[];
}

export const isRecoveryCommand = (command: { readonly kind: string }): command is RecoveryCommand =>
  command.kind === 'startRecovery' || command.kind === 'cancelRecovery';
