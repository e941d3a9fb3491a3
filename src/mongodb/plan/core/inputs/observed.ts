/** What a reconcile observes of the agents, the platform and related objects. */

import type { Result } from '../../../../base/result.ts';
import type { Bytes, Millis } from '../../../../base/units.ts';
import type { Capabilities } from '../../../../model/kinds/platforms.ts';
import type { BuildCatalog } from '../../../../model/mongodb/buildCatalog.ts';
import type { CollationUse } from '../../../../model/mongodb/collation.ts';
import type {
  HostFacts,
  HostWarning,
  MemberFacts,
  OperationFacts,
  ServiceFacts,
} from '../../../../protocol/facts.ts';
import type { PreservedFiles } from '../../../../protocol/integrity.ts';
import type { CaInfo } from '../../../../protocol/trust.ts';
import type { ObservedDrain } from '../../changes/shardRemoval/types.ts';
import type { DesiredUser } from '../../changes/users/types.ts';
import type { ObservedAdoption } from '../../external/adoption/types.ts';
import type { Placement } from '../../lifecycle/provisioning/types.ts';
import type { PatchedFleet } from '../../patches/types.ts';
import type { FailedDeletion, ObservedBackups } from '../../protection/backup/types.ts';
import type { CollectionRequest } from '../../protection/collectionRestore/types.ts';
import type { RehearsalRequest } from '../../protection/rehearsal/types.ts';
import type { RestoreRequest } from '../../protection/restore/types.ts';
import type { ObservedCertificates } from '../certificates/types.ts';
import type { PlacementError } from '../decisions.ts';
import type { OperationRequest } from '../operations/types.ts';
import type { Desired } from './desired.ts';
import type { MemberState, State } from './state.ts';

export interface ObservedMember {
  readonly name: string;
  /** Null if no agent has reported the member, which never counts as healthy. */
  readonly facts: MemberFacts | null;
  readonly observedAt: Millis | null;
  /** The agent's channel is open now. */
  readonly connected: boolean;
  /** The version of the host's agent, if the agent runs and is refused as too old. */
  readonly refusedAgent?: string;
  /** What the channel has found wrong with the member's machine. */
  readonly hostFindings?: readonly HostWarning[];
}

/** One observation of a cluster and its environment. */
export interface Observed {
  readonly at: Millis;
  readonly members: readonly ObservedMember[];
  /** Null if the services were not listed, or the platform did not answer in time. */
  readonly services: readonly ServiceFacts[] | null;
  readonly servicesError?: string;
  readonly operations: Readonly<Record<string, OperationFacts>>;
  readonly hosts: readonly ObservedHost[];
  /** The database's files that hosts keep, because they may hold the only copy of a write. */
  readonly preserved?: readonly (PreservedFiles & { readonly host: string })[];
  /** Checks of the binary and configuration that members are about to get. */
  readonly preflights?: readonly {
    readonly member: string;
    readonly host: string;
    readonly facts: OperationFacts;
    /** The build that was checked, which may be a patch release that is not desired yet. */
    readonly version?: string;
    /** Set if the check covers only this half of a change of both, to find out which can come first. */
    readonly only?: 'binary' | 'config';
  }[];
  /** `HostFacts.icu` by host. */
  readonly icu?: Readonly<Record<string, Readonly<Record<string, number>> | undefined>>;
  /** The collations in use on the members whose ICU differs from that of a build about to start. */
  readonly collations?: readonly CollationReading[];
  /** Read it with `catalogOf` and `patchOffers`. */
  readonly releases?: ObservedReleases;
  readonly users: readonly DesiredUser[];
  /** Absent for a database that has never had a backup or restore. */
  readonly backup?: ObservedBackups;
  /** The deleted Backups whose files cannot be removed, oldest first. */
  readonly failedDeletions?: readonly FailedDeletion[];
  /** Unfinished operations, oldest first. */
  readonly requests: readonly OperationRequest[];
  /** Oldest first. */
  readonly restores?: readonly RestoreRequest[];
  readonly collectionRestores?: readonly CollectionRequest[];
  readonly rehearsals?: readonly RehearsalRequest[];
  /** All Restore objects of the database, including those that have ended. */
  readonly restoreUids?: readonly string[];
  /** Primaries that must step down for a maintenance task. */
  readonly handOvers?: readonly StepDownRequest[];
  /** Members locked by a user's maintenance task. */
  readonly maintenance?: readonly InMaintenance[];
  /** Null if the CA could not be read. */
  readonly authority: CaInfo | null;
  /** Present while the spec or a member uses supplied certificates. */
  readonly certificates?: ObservedCertificates;
  /** Present until an adoption has ended. */
  readonly adoption?: ObservedAdoption;
  /** A fingerprint of the Secret that `spec.migration` names. */
  readonly migrationSecret?: string;
  /** Present while shards are being removed. */
  readonly drain?: ObservedDrain;
  readonly capabilities: Capabilities;
  /**
   * The platform's pure placement function. A member missing from the result gets its host and address during
   * creation. An error is the wait or block that prevents placement.
   */
  readonly place: (
    input: {
      readonly observed: Observed;
      readonly desired: Desired;
      readonly state: State;
      readonly now: Millis;
    },
    members: readonly MemberState[],
  ) => Result<ReadonlyMap<string, Placement>, PlacementError>;
}

export interface ObservedReleases {
  readonly catalog: BuildCatalog;
  /** By version, when any host first offered it. */
  readonly firstSeen: Readonly<Record<string, Millis>>;
  /** By host. */
  readonly sources: Readonly<Record<string, Pick<HostFacts, 'conda' | 'alsoFromVendor'> | undefined>>;
  /** Only for a database with automatic patches. */
  readonly fleet?: PatchedFleet;
}

/** Without `use` and `pending`, the member is down. */
export interface CollationReading {
  readonly member: string;
  readonly replicaSet: string;
  /** The version of the build that the member runs. */
  readonly version: string;
  readonly use?: CollationUse;
  /** Why a running member has not answered yet. */
  readonly pending?: string;
}

/** A member locked by a maintenance task. Its downtime is not a fault. */
export interface InMaintenance {
  readonly member: string;
  readonly task: string;
  readonly owner: string;
  /** Null: until the task is dropped. */
  readonly until: Millis | null;
}

/** A maintenance task is waiting for this primary to step down. */
export interface StepDownRequest {
  readonly member: string;
  /** For messages. */
  readonly task: string;
  readonly owner: string;
  /** The step-down inherits the task's priority and mode. */
  readonly priority: number;
  readonly mode: 'strong' | 'weak' | 'force' | 'smart';
}

/** Where a member and its agent run: a machine, a pod or a cloud service. */
export interface ObservedHost {
  readonly name: string;
  readonly address: string;
  /** The platform can list and change the services here. On the hosts platform, this needs a connected agent. */
  readonly connected: boolean;
  /** The host's agent is older than the control plane, and the platform replaces it with the member's next deployment. */
  readonly hasOutdatedAgent?: boolean;
  /** A user has declared that it will not return. */
  readonly lost?: true;
  readonly labels?: Readonly<Record<string, string>>;
  readonly failureDomains?: Readonly<Record<string, string>>;
  /** The name or IP address that external clients use, then any other addresses of the host's routes. */
  readonly publicAddresses?: readonly string[];
  /** Why the host cannot open routes or enforce allowlists. */
  readonly routeProblem?: { readonly message: string; readonly fix: string };
  /** See `HostFacts.executables`. Absent where the platform installs the binaries. */
  readonly executables?: Readonly<Record<string, readonly string[]>>;
  readonly installable?: readonly string[] | null;
  /** Absent where each member has its own runtime. */
  readonly memoryBytes?: Bytes;
  /** See `HostFacts.sizedPort`. */
  readonly sizedPort?: number;
  /** Identifies the underlying machine. */
  readonly fingerprint: string | null;
  /** The maintenance task that has locked the whole host. */
  readonly maintenance?: Omit<InMaintenance, 'member'>;
  /** The disk of the agent's data directory, if known. */
  readonly disk?: { readonly totalBytes: Bytes; readonly freeBytes: Bytes };
}
