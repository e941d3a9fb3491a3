import type { Millis } from '../../../base/units.ts';
import type { OplogFileUse } from '../../../model/kinds/oplogFile.ts';
import type { DataGoal } from '../../../protocol/dataDirectory.ts';
import type { JobRecord } from '../core/jobRecord.ts';

/** A member on its way from an empty directory to a caught-up copy of a snapshot. */
export interface Seed extends JobRecord {
  /** From `switching` on, the member may run on the snapshot's files. */
  readonly phase: 'downloading' | 'switching' | 'catchingUp' | 'discarding';
  readonly directory: number;
  /** A write that the primary made after the member joined: its timestamp, and when it was requested. */
  readonly mark?: { readonly ts: string; readonly at: Millis };
  /** The last progress while catching up, and the time of the last write that the member had applied then. */
  readonly progress?: { readonly at: Millis; readonly applied: Millis };
}

/** How a member gets its data. It is chosen once, so a failed seed is not tried again. */
export interface SyncMethod {
  readonly method: 'Snapshot' | 'Logical';
  readonly reason: string;
  /** With `Logical`, the snapshot that was given up. */
  readonly backup?: string;
  /** Known once the snapshot is downloaded. */
  readonly oplogFile?: OplogFileUse;
}

export interface MemberSeeding {
  readonly initialSync?: SyncMethod | undefined;
  /** While it is present, the member gets no vote. */
  readonly seed?: Seed | undefined;
}

export interface DataSwitch {
  readonly member: string;
  readonly configVersion: number;
  readonly data: DataGoal;
}

export type SeedingStep =
  | { readonly kind: 'downloadSnapshot'; readonly member: string; readonly requestId: string }
  | { readonly kind: 'cancelDownload'; readonly member: string; readonly requestId: string }
  | ({ readonly kind: 'startOnSnapshot' } & DataSwitch)
  /** Deletes the snapshot's files and starts the member empty. */
  | ({ readonly kind: 'discardSeed' } & DataSwitch)
  | { readonly kind: 'markOplog'; readonly member: string; readonly primary: string }
  | { readonly kind: 'confirmSeed'; readonly member: string; readonly mark: string };
