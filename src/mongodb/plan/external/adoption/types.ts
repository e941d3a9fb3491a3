import type { Bytes, Millis } from '../../../../base/units.ts';
import type { AdoptionStage } from '../../../../model/kinds/adoption.ts';
import type { EffectiveSettings } from '../../../../protocol/effectiveSettings.ts';
import type { ExternalClient, ExternalMemberFacts } from '../../../../protocol/external.ts';
import type { ConfigMember, ReplSetConfig } from '../../../../protocol/facts.ts';
import type { LocalServer } from '../../../../protocol/standalone.ts';

/** Empty until the server has been inspected. */
export interface StandaloneState {
  /** Where the member takes its place. */
  readonly place?: { readonly host: string; readonly port: number };
  readonly server?: LocalServer;
  /** During an abort: the version of the config that stops the member. */
  readonly stoppedWith?: number;
  /** The member no longer has the files. `leftovers`: why its additions are still in them. */
  readonly returned?: { readonly leftovers?: string };
}

export type StandaloneStep =
  | { readonly kind: 'replaceServer'; readonly member: string; readonly configVersion: number }
  | { readonly kind: 'stopReplacement'; readonly member: string; readonly configVersion: number }
  | { readonly kind: 'returnFiles'; readonly member: string };

export interface AdoptionState {
  readonly stage: AdoptionStage;
  /** Present if a standalone server is adopted. There are no external members then. */
  readonly standalone?: StandaloneState;
  /** The external members as they were before Belay changed them. An abort restores these entries. */
  readonly original: readonly ConfigMember[];
  /** Belay's system users in the replica set. */
  readonly users: 'absent' | 'unknown' | 'created';
  /** Present while the monitor is Belay's only user. `sent`: a user of that name may be another installation's. */
  readonly monitorUser?: 'sent' | 'created' | undefined;
  /** Present at the stage BackupsOnly, and during its abort. `original` then follows the owner's changes. */
  readonly backupsOnly?:
    | {
        /** The members that have had their entry. Belay does not add or correct them again. */
        readonly joined: readonly string[];
        /** Since when the abort has found no primary. */
        readonly noPrimarySince?: Millis;
      }
    | undefined;
  /** The last configuration that Belay made or accepted. Absent: the next observed one is accepted. */
  readonly known?: { readonly version: number; readonly fingerprint: number } | undefined;
  /** Fingerprints of the configurations sent since. */
  readonly sent: readonly number[];
  /** Belay has sent a configuration without an original arbiter. The member that got its vote may have failed since. */
  readonly arbiterRemoved?: true;
  readonly dataBytes?: Bytes;
  /** The ICU version of the primary's build. */
  readonly icu?: number;
  /** The settings of the primary, before the first change. Absent if an earlier release inspected it. */
  readonly record?: EffectiveSettings;
  /** The `w` of the default write concern before the first change, and the last one that Belay has sent. */
  readonly writeConcern?: {
    readonly original: string | number;
    readonly implicit: boolean;
    readonly set?: string | number;
  };
  /** Belay's claim on PBM's collections. `sent`: it may have taken effect. */
  readonly pbm?: 'sent' | 'held' | 'returned';
}

/** The members of a replica set under adoption, external and managed, as one agent sees them. */
export interface ObservedAdoption {
  /** The host of that agent; null if there is none. */
  readonly via: string | null;
  readonly members: readonly ExternalMemberFacts[];
  /** Why no agent could inspect the replica set. */
  readonly failure?: {
    readonly cause: 'secret' | 'keyfile' | 'agent';
    readonly message: string;
  };
  /** By managed member that has yet to join: the members that its host cannot connect to. */
  readonly unreachable?: Readonly<Record<string, readonly ExternalMemberFacts[]>>;
  /** The inspection used a key from the Secret that differs from the stored one. */
  readonly keyChanged?: boolean;
  /** The clients of the seed. */
  readonly clients?: readonly ExternalClient[];
  /** During AwaitingFinish, by the name of each managed member that could be read. */
  readonly settings?: Readonly<Record<string, EffectiveSettings>>;
}

/** Commands on the primary, which need not be a managed member. `primary` is its `host:port`. */
export type PrimaryCommand = { readonly replicaSet: string; readonly primary: string } & (
  | { readonly kind: 'addSystemUsers'; readonly backupsOnly?: true }
  | { readonly kind: 'importKey' }
  | { readonly kind: 'dropSystemUsers' }
  | { readonly kind: 'setWriteConcern'; readonly w: string | number }
  | { readonly kind: 'returnPbm' }
  | { readonly kind: 'changeMembers'; readonly config: ReplSetConfig; readonly copies?: Bytes }
  | { readonly kind: 'movePrimary' }
);

export type AdoptionStep =
  | PrimaryCommand
  | StandaloneStep
  | { readonly kind: 'stopBackupMember'; readonly member: string; readonly configVersion: number };
