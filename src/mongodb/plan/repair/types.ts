import type { Millis } from '../../../base/units.ts';
import type { DamagedFile } from '../../../protocol/integrity.ts';
import type { ServingCommand } from '../../../protocol/serving.ts';
import type { DataSwitch } from '../seeding/types.ts';

/** Except for the kill of a primary, these steps make no member unavailable that may serve now, so they need no lock. */
export type RepairStep =
  | {
      readonly kind: 'killProcess';
      readonly member: string;
      readonly pid: number;
      readonly sick?: 'primary' | 'secondary';
    }
  /** Replaces only the certificate, even if other changes are pending. */
  | { readonly kind: 'renewCertificate'; readonly member: string; readonly restart: boolean }
  /** Reads where the history of a forced replica set has forked. `fork` is the uid of the operation. */
  | { readonly kind: 'findFork'; readonly member: string; readonly fork: string; readonly term: number }
  | ServingStep
  /** Sets the data directory aside and starts the member on an empty one. */
  | ({ readonly kind: 'resetData' } & DataSwitch);

/** Sends the agent's command of the same name. */
export type ServingStep = ServingCommand & { readonly member: string };

/** The part of a member's persisted state that describes damage and its repair. */
export interface MemberDamage {
  /** The member's host has been declared lost and is not connected. */
  readonly lost?: true;
  /** The member was dropped from the replica set configuration while it was down, and has not joined again. */
  readonly excluded?: true;
  /**
   * The member's data has a history that its replica set has left, as after a forced reconfiguration. The mark stays until a
   * resync or a restore has given the member other data.
   */
  readonly superseded?: true;
  /** With `superseded`: the epoch of the last data directory that has that history. */
  readonly abandonedEpoch?: number;
  /** A user has chosen the member's data, which its agent may still withhold. */
  readonly dataChosen?: true;
  /** Since when neither Belay nor the primary has reached it. Recorded only for automatic replacement. */
  readonly absentSince?: Millis;
  /** Since when its running process has answered neither its agent nor its peers. */
  readonly unresponsiveSince?: Millis;
  readonly resync?: Resync;
  /** The damaged files that the member's agent last reported. Absent if there are none. */
  readonly damagedFiles?: readonly DamagedFile[];
  /** Absent until its agent has reported the term of a write. */
  readonly oplogEnd?: OplogEnd;
  /** A user has agreed to delete its volume, although it may hold the only copy of a write. */
  readonly lossAccepted?: true;
  /** The version of the config that the member's agent has last reported. */
  readonly reportedVersion?: number;
  readonly crashes?: CrashSeries;
  /** When Belay killed its frozen process on request. Absent once the member has recovered. */
  readonly killRequestedAt?: Millis;
  /** When this primary was first sent a step-down that it has not carried out. */
  readonly stuckSince?: Millis;
  /** Present while the member must not become primary. Read it with `isAvoided`. */
  readonly avoided?: { readonly wellSince?: Millis };
}

/** Crashes that have followed each other closely. */
export interface CrashSeries {
  /** 0 while the record only identifies an exit that does not count, or no longer does. */
  readonly count: number;
  /** Identifies the last exit; on the host's clock. */
  readonly lastAt: Millis;
  /** When the control plane first saw that exit. */
  readonly seenAt: Millis;
  /** The kernel caused that exit for lack of memory. */
  readonly outOfMemory?: true;
}

/** The last write that a member is known to have applied in one data directory. */
export interface OplogEnd {
  readonly directory: number;
  /** Of the directory. Absent for 0. */
  readonly epoch?: number;
  readonly term: number;
  /** The member has missed an election since, so it may have writes that the new primary lacks. */
  readonly mayDiverge?: true;
  /** The member is the last primary that Belay saw. `until` is when Belay first saw the replica set without one. */
  readonly primary?: { readonly until?: Millis };
}

export interface Resync {
  /** The uid of the operation. */
  readonly id: string;
  /** `leaving`: the member still has its data. */
  readonly phase: 'leaving' | 'syncing';
  /** The old data is deleted before the initial sync instead of after it, even if it has the only copy of a write. */
  readonly discardData: boolean;
  /** The operator deletes the member's pod and claim, so its agent resets nothing. */
  readonly newVolume?: true;
  /** A takeover has taken the member's vote, and then removed it from the replica set. */
  readonly removed?: true;
}
