import type { JoinInvitation } from '../api/access.ts';
import type { Readiness } from '../api/health.ts';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { Agents } from '../channel/agents.ts';
import type { Informer } from '../engine/informer.ts';
import type { Store } from '../engine/store.ts';
import type { RepeatedTasks } from '../engine/tasks.ts';
import type { MaintenanceService } from '../maintenance/service/index.ts';
import type { MongoDBProvider } from '../mongodb/effects/mongodb.ts';
import type { ArchiveEnds } from '../mongodb/effects/protection/backup/archiveEnds.ts';
import type { Storages } from '../mongodb/effects/protection/backup/storage/storages.ts';
import type { Identity } from '../security/grants.ts';
import type { MasterKey } from '../security/seal.ts';
import type { Tokens } from '../security/tokens.ts';
import type { Secrets } from '../security/types.ts';
import type { MetricStore } from '../store/sql-metrics.ts';
import type { WorkGroup } from '../system/work.ts';
import type { AuditLog } from './auth/auditLog.ts';
import type { CaRotation } from './auth/caRotation.ts';
import type { OidcOptions } from './auth/oidc.ts';
import type { OutdatedStatuses } from './core/outdated.ts';
import type { Releases } from './core/releases.ts';

export type { Identity };

export interface SignInOptions {
  /** The origin that browsers use. Defaults to the listener's. */
  readonly consoleUrl?: string | undefined;
  readonly trustedProxies?: readonly string[] | undefined;
  readonly oidc?: OidcOptions | undefined;
}

/** Dependencies of the REST API. */
export interface ApiDeps {
  readonly store: Store;
  /** Absent if metric history is turned off. */
  readonly history?: MetricStore;
  /** In a dry run, the unvalidated BackupStorages that will be applied before its document. */
  readonly pendingStorages?: readonly unknown[];
  /** The console's URL, for the links in notifications. */
  readonly consoleUrl?: () => string | undefined;
  /** The site whose loss takes the control plane or its store along, if the user has named it. */
  readonly site?: string | undefined;
  readonly secrets: Secrets;
  /** Encrypts recovery records, which leave the store. */
  readonly masterKey: MasterKey;
  readonly informer: Pick<Informer, 'get' | 'all' | 'onChange'>;
  /** The current ends of the open ranges. `store` applies them to what it returns, except in a watch; `informer` does not. */
  readonly archiveEnds: ArchiveEnds;
  /** `store` and `informer` apply it to what they return, except in a watch of the store. */
  readonly outdated: OutdatedStatuses;
  readonly agents: Agents;
  readonly storages: Storages;
  /** Owns the work that outlasts the request that began it. */
  readonly work: WorkGroup;
  readonly backgroundTasks: RepeatedTasks;
  readonly releases?: Pick<Releases, 'known' | 'failure'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly provider: MongoDBProvider;
  readonly signIn?: SignInOptions | undefined;
  /** A one-time join token for a host name or `*`, with the agent's connection settings. */
  readonly createJoinToken: (host: string, ttlMillis: number, creator?: string) => Promise<JoinInvitation>;
  readonly tokens: Tokens;
  /** Absent unless a Zerops project is configured. */
  readonly zerops?: { readonly namespaces: readonly string[]; readProject(): Promise<void> } | undefined;
  readonly audit: AuditLog;
  /** Installs the MCP server if needed, and returns the path of its script. */
  readonly mcp?: { entry(): Promise<string> };
  /** Grants maintenance locks. */
  readonly maintenance: MaintenanceService;
  /** The CAs of the control plane and of the databases in these namespaces, or in all. */
  readonly trustBundle: (namespaces?: readonly string[]) => Promise<string>;
  /** The PEM bundle that clients of a database must trust. */
  readonly databaseCaPem: (uid: string) => Promise<string>;
  /** The control plane's host names if its CA signs this database's certificates, otherwise none. */
  readonly reservedNames: (uid: string) => Promise<readonly string[]>;
  readonly caRotation: Pick<CaRotation, 'status' | 'introduce' | 'switchOver' | 'dedicatedCa'>;
  /** The members on a host, as `namespace/name`. */
  readonly membersOn: (host: string) => readonly string[];
  readonly metrics: () => Promise<string>;
  /** Null selects all namespaces. */
  readonly databaseMetrics: (namespaces: readonly string[] | null) => AsyncIterable<string>;
  readonly isMetricsToken?: (bearer: string) => Promise<boolean>;
  readonly readiness: () => Promise<Readiness>;
  readonly version: string;
  /** Records a completed request by its route pattern. */
  readonly counted?: (method: string, route: string, status: number, millis: number) => void;
}
