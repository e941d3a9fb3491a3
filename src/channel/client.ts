/** The agent's side of the channel: one persistent connection per control plane. */

import type { Clock } from '../base/clock.ts';
import type { BelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import type { Millis } from '../base/units.ts';
import type { HostFacts, MemberFacts, OperationFacts, ServiceFacts } from '../mongodb/plan/facts.ts';
import type { CommandOutcome, MemberCommand, MemberSnapshot } from '../mongodb/plan/snapshot.ts';
import type { SnapshotInputs } from '../mongodb/plan/snapshotInputs.ts';
import type { HostOperation, Precondition } from './agents.ts';
import { ControlPlaneLink } from './clientLink.ts';
import type { MemberItem } from './facts.ts';
import type { FenceGate } from './fence.ts';

/** Request handlers. A BelayError is returned to the caller with its code. */
export interface AgentHandlers {
  /** Resolves when the member config is durable. */
  publish(serviceId: string, snapshot: MemberSnapshot, proviso: Precondition): Promise<void>;
  run(
    serviceId: string,
    command: MemberCommand,
    options: { readonly timeoutMillis: Millis; readonly stepId: string; readonly signal: AbortSignal },
  ): Promise<CommandOutcome>;
  /** Resolves when the operation is journalled; it continues in the background. */
  startOperation(operation: HostOperation): Promise<void>;
  operation(id: string): OperationFacts;
  preflight?(inputs: SnapshotInputs): Promise<OperationFacts>;
  /** Renews and stores the certificate and trust bundle. */
  renewIdentity(): Promise<void>;
  observe(serviceId: string): Promise<MemberFacts>;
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

export interface ConnectOptions {
  /** Base URLs of all control planes, such as `https://control:8443`. */
  readonly urls: readonly string[];
  /** Called for every connection, to pick up a renewed certificate. */
  readonly identity: () => AgentIdentity;
  readonly handlers: AgentHandlers;
  readonly state: AgentState;
  readonly fences: FenceGate;
  readonly clock: Clock;
  readonly log: Log;
  /** Source of reconnect jitter. */
  readonly random?: () => number;
  readonly onConnected?: (url: string) => void;
}

export interface AgentConnection {
  /** Schedules a report for a changed or removed member. Calls are coalesced. */
  memberChanged(serviceId: string): void;
  hostChanged(): void;
  operationChanged(id: string, clusterUid: string | null, facts: OperationFacts): void;
  connected(): readonly string[];
  /** Requests a certificate from each control plane until one succeeds. */
  renew(csrPem: string): Promise<{ readonly certificatePem: string; readonly caPem: string }>;
  close(): void;
}

/** Connects, and reconnects indefinitely in the background. */
export function connectAgent(options: ConnectOptions): AgentConnection {
  const session = `${process.pid}-${Math.trunc((options.random ?? Math.random)() * 2 ** 48).toString(36)}`;
  const links = options.urls.map((url) => new ControlPlaneLink(url, session, options));
  for (const link of links) link.open();
  const each = (call: (link: ControlPlaneLink) => void): void => {
    for (const link of links) call(link);
  };
  return {
    memberChanged: (serviceId) => each((link) => link.memberChanged(serviceId)),
    hostChanged: () => each((link) => link.hostChanged()),
    operationChanged: (id, clusterUid, facts) =>
      each((link) => link.send({ t: 'operation', id, clusterUid, facts })),
    connected: () => links.filter((link) => link.ready).map((link) => link.url),
    renew: (csrPem) => renewWithAny(links, csrPem),
    close: () => each((link) => link.close()),
  };
}

async function renewWithAny(
  links: readonly ControlPlaneLink[],
  csrPem: string,
): Promise<{ readonly certificatePem: string; readonly caPem: string }> {
  let last: unknown;
  for (const link of links) {
    try {
      return await link.renew(csrPem);
    } catch (failure) {
      last = failure;
    }
  }
  throw last as BelayError;
}
