import type { Secret } from '../base/secret.ts';
import type { Millis } from '../base/units.ts';
import type { Fence } from '../engine/store.ts';
import type { ExternalCommand, ExternalMemberFacts, InspectRequest } from '../protocol/external.ts';
import type { HostFacts, HostWarning, MemberFacts, OperationFacts, ServiceFacts } from '../protocol/facts.ts';
import type {
  CommandOutcome,
  ConfigInputs,
  MemberCommand,
  MemberGoalConfig,
} from '../protocol/goalConfig.ts';
import type { HostOperation } from '../protocol/hostOperation.ts';
import type { MonitorQuery } from '../protocol/monitor.ts';
import type { Precondition } from '../protocol/precondition.ts';
import type { StorageCommand, StorageResult } from '../protocol/storageCommands.ts';
import type { TunnelReply, TunnelRequest } from '../protocol/tunnel.ts';

export type { HostOperation, Precondition };

export interface CommandOptions extends Pick<Precondition, 'serving'> {
  readonly timeoutMillis: Millis;
  readonly stepId: string;
  /** For a command that starts a job: the agent's expected incarnation. Another incarnation refuses it with `MemberChanged`. */
  readonly incarnation?: string;
}

export interface MemberRef {
  readonly host: string;
  readonly serviceId: string;
}
/** The last report, cached in memory. */
export interface MemberReport {
  readonly facts: MemberFacts;
  readonly observedAt: Millis;
}
export interface HostReport {
  readonly facts: HostFacts;
  readonly connected: boolean;
  /** Last heartbeat. */
  readonly seenAt: Millis;
}

/** The control plane's interface to agents. An agent rejects requests with a stale fencing epoch. */
export interface Agents {
  hosts(): readonly HostReport[];
  host(name: string): HostReport | null;
  /** The version of the host's agent, if it keeps connecting and is refused as too old. */
  refusedVersion?(host: string): string | undefined;
  /** What the channel has found wrong with the host's machine. Each code is that of a problem. */
  findings?(host: string): readonly HostWarning[];
  /** The mark that a fenced request would carry now. */
  mark?(): string | null;
  member(ref: MemberRef): MemberReport | null;
  /** Has the agent read the member's status and check its peers now. Rejects when no answer comes in time. */
  observe(ref: MemberRef): Promise<MemberFacts>;
  /** Resolves when the member config is durable, which may be before it takes effect. */
  publish(ref: MemberRef, config: MemberGoalConfig, fence: Fence, precondition?: Precondition): Promise<void>;
  run(
    ref: MemberRef,
    command: MemberCommand,
    options: CommandOptions & { readonly fence: Fence },
  ): Promise<CommandOutcome>;
  /** Used by the `hosts` platform. */
  startOperation(host: string, operation: HostOperation, fence: Fence): Promise<void>;
  /** With a fence, the agent records the epoch first, so delayed requests of an older holder are rejected. */
  operation(host: string, operationId: string, fence?: Fence): Promise<OperationFacts>;
  services(host: string): Promise<readonly ServiceFacts[]>;
  /** Has the host install this version and check this configuration. Touches no member, and is repeated to poll. */
  preflight?(host: string, inputs: ConfigInputs): Promise<OperationFacts>;
  /** Accesses a backup storage from the host. */
  storage?(
    host: string,
    command: StorageCommand,
    options: { readonly timeoutMillis: Millis; readonly fence?: Fence },
  ): Promise<StorageResult>;
  /** Connects from the host to the members of a replica set under adoption. */
  inspectExternal?(host: string, request: InspectRequest): Promise<readonly ExternalMemberFacts[]>;
  runExternal?(
    host: string,
    request: ExternalCommand,
    options: { readonly timeoutMillis: Millis; readonly fence: Fence },
  ): Promise<CommandOutcome>;
  /** Reads samples or logs. Validate the result with `monitorResults`. */
  monitor?(host: string, query: MonitorQuery): Promise<unknown>;
  tunnel?(host: string, request: TunnelRequest): Promise<TunnelReply>;
  /** Reads a certificate file that is mounted in a pod. */
  certificateFile?(host: string, path: string): Promise<Secret<string>>;
  /** Something about a host, a member or an operation changed. */
  onChange(listener: (change: AgentChange) => void): () => void;
}
export type AgentChange =
  | { readonly kind: 'host'; readonly host: string }
  | {
      readonly kind: 'member';
      readonly host: string;
      readonly serviceId: string;
      readonly clusterUid: string | null;
    }
  | {
      readonly kind: 'operation';
      readonly host: string;
      readonly operationId: string;
      readonly clusterUid: string | null;
    };
