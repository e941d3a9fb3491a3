/** The applications that are connected to the members of an external replica set. */
import type { ConfigMember } from './facts.ts';

export const MOST_CLIENTS = 50;

export interface Client {
  readonly address: string;
  readonly application?: string;
}

export interface DirectClient extends Client {
  /** `host:port`. */
  readonly member: string;
}

export const clientKey = ({ address, application = '' }: Client): string => `${address} ${application}`;

/**
 * The clients of only one member. A server does not learn its clients' connection strings, but a driver that follows the
 * replica set monitors every member that is not hidden. `connected` has the members that were read, by `host:port`.
 */
export function directClients(connected: ReadonlyMap<string, readonly Client[]>): readonly DirectClient[] {
  const all = [...connected].flatMap(([member, clients]) => clients.map((client) => ({ ...client, member })));
  const members = new Map<string, number>();
  for (const client of all) members.set(clientKey(client), (members.get(clientKey(client)) ?? 0) + 1);
  return all.filter((client) => members.get(clientKey(client)) === 1).slice(0, MOST_CLIENTS);
}

/** Drivers learn of these members from the others. */
export const isVisible = ({ hidden, arbiterOnly, secondaryDelaySecs }: ConfigMember): boolean =>
  !hidden && !arbiterOnly && !secondaryDelaySecs;
