/** What an agent supplies to its side of the channel. */

import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { Millis } from '../base/units.ts';
import type { ExternalCommand, ExternalMemberFacts, InspectRequest } from '../protocol/external.ts';
import type { HostFacts, MemberFacts, OperationFacts, ServiceFacts } from '../protocol/facts.ts';
import type {
  CommandOutcome,
  ConfigInputs,
  MemberCommand,
  MemberGoalConfig,
} from '../protocol/goalConfig.ts';
import type { DuplicateMark, MachineFacts } from '../protocol/machines.ts';
import type { MonitorQuery, MonitorResult } from '../protocol/monitor.ts';
import type { StorageCommand, StorageResult } from '../protocol/storageCommands.ts';
import type { TunnelReply, TunnelRequest } from '../protocol/tunnel.ts';
import type { CommandOptions, HostOperation, Precondition } from './agents.ts';
import type { MemberItem } from './facts.ts';
import type { FenceGate } from './fence.ts';

export interface RunOptions extends CommandOptions {
  readonly signal: AbortSignal;
  /**
   * Throws `RequestExpired` if the request's time is over. The channel has called this once, and a
   * handler that waits calls it again before it acts.
   */
  readonly refuseIfExpired: () => void;
}

/** Request handlers. A BelayError is returned to the caller with its code. */
export interface AgentHandlers {
  /** Resolves when the member config is durable. */
  publish(
    serviceId: string,
    config: MemberGoalConfig,
    precondition: Precondition,
    refuseIfExpired: () => void,
  ): Promise<void>;
  run(serviceId: string, command: MemberCommand, options: RunOptions): Promise<CommandOutcome>;
  /** Resolves when the operation is journalled; it continues in the background. */
  startOperation(operation: HostOperation): Promise<void>;
  operation(id: string): OperationFacts;
  inspectExternal?(request: InspectRequest): Promise<readonly ExternalMemberFacts[]>;
  runExternal?(request: ExternalCommand, timeoutMillis: Millis, signal: AbortSignal): Promise<CommandOutcome>;
  storage?(command: StorageCommand, timeoutMillis: Millis, signal?: AbortSignal): Promise<StorageResult>;
  preflight?(inputs: ConfigInputs): Promise<OperationFacts>;
  /** Renews and stores the certificate and trust bundle. */
  renewIdentity(): Promise<void>;
  observe(serviceId: string): Promise<MemberFacts>;
  monitor?(query: MonitorQuery): MonitorResult | Promise<MonitorResult>;
  tunnel?(request: TunnelRequest): Promise<TunnelReply>;
  certificateFile?(path: string): Promise<string> | undefined;
  expectReleases?(versions: readonly string[]): void;
  services(): readonly ServiceFacts[];
}

/** The source of reports, read just before sending. */
export interface AgentState {
  host(): HostFacts;
  members(): readonly MemberItem[];
  /** Null: the service is gone. */
  member(serviceId: string): MemberItem | null;
}

/** PEM credentials. The private key is written only to the identity file. */
export interface AgentIdentity {
  readonly host: string;
  readonly keyPem: string;
  readonly certificatePem: string;
  readonly caPem: string;
}

/** The agent's part in the choice between two machines with one identity. */
export interface AgentMachine {
  readonly session: string;
  /** What is known now. */
  facts(): MachineFacts;
  /** Reads the members' last writes first. */
  read(): Promise<MachineFacts>;
  /** A control plane has admitted the machine that had these facts. */
  admitted(facts: MachineFacts): void;
  markDuplicate(mark: DuplicateMark): void;
}

export interface ConnectOptions {
  /** Base URLs of all control planes, such as `https://control:8443`. */
  readonly urls: readonly string[];
  /** Called for every connection, to pick up a renewed certificate. */
  readonly identity: () => AgentIdentity;
  readonly handlers: AgentHandlers;
  readonly state: AgentState;
  /** Without it, the agent is never taken for a duplicate. */
  readonly machine?: AgentMachine;
  readonly fences: FenceGate;
  readonly clock: Clock;
  readonly log: Log;
  /** Source of reconnect jitter. */
  readonly random?: () => number;
  readonly onConnected?: (url: string) => void;
}
