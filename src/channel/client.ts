/** The agent's side of the channel: one persistent connection per control plane. */

import type { BelayError } from '../base/error.ts';
import type { OperationFacts } from '../protocol/facts.ts';
import { ControlPlaneLink } from './clientLink.ts';
import type { ConnectOptions } from './clientOptions.ts';
import type { RenewedIdentity } from './protocol.ts';

export interface AgentConnection {
  /** Schedules a report for a changed or removed member. Calls are coalesced. */
  memberChanged(serviceId: string): void;
  hostChanged(): void;
  operationChanged(id: string, clusterUid: string | null, facts: OperationFacts): void;
  connected(): readonly string[];
  /** Sends each control plane a new hello. */
  reconnect(): void;
  /** Requests a certificate from each control plane until one succeeds. */
  renew(csrPem: string): Promise<RenewedIdentity>;
  close(): void;
}

/** Connects, and reconnects indefinitely in the background. */
export function connectAgent(options: ConnectOptions): AgentConnection {
  const session =
    options.machine?.session ??
    `${process.pid}-${Math.trunc((options.random ?? Math.random)() * 2 ** 48).toString(36)}`;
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
    reconnect: () => each((link) => link.reconnect()),
    renew: (csrPem) => renewWithAny(links, csrPem),
    close: () => each((link) => link.close()),
  };
}

async function renewWithAny(links: readonly ControlPlaneLink[], csrPem: string): Promise<RenewedIdentity> {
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
