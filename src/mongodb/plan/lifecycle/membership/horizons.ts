/**
 * Computes the horizons of a replica set. mongod selects one by the client's TLS server name. It requires the same horizon
 * names on all members, DNS names, a different host in each horizon of a member, and no `host:port` twice.
 */

import { hostPort } from '../../../../base/address.ts';
import { horizonHost, PUBLIC_HORIZON } from '../../../../model/kinds/horizons.ts';
import { isIpLiteral } from '../../../../model/schema/network.ts';
import type { Horizons } from '../../../../protocol/exposure.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { isCertifiedFor } from '../../core/certificates/publicNames.ts';
import type { Cluster } from '../../core/cluster.ts';
import { FIRST_PORT } from '../../core/limits.ts';
import { memberHost, stayingMembers } from '../../core/topology.ts';
import type { Desired, MemberState, State } from '../../core/types.ts';

export const publicEndpoint = ({ publicAddress, route }: MemberState): string | null =>
  publicAddress && route?.port ? hostPort(publicAddress, route.port) : null;

export const hasPublicDnsName = ({ publicAddress }: MemberState): boolean =>
  typeof publicAddress === 'string' && !isIpLiteral(publicAddress);

export const wantsPublicHorizon = ({ state, desired }: Cluster): boolean =>
  isExposed(state) &&
  desired.sharded === null &&
  (desired.tlsMode === 'requireTLS' || desired.tlsMode === 'preferTLS') &&
  state.members.some(hasPublicDnsName);

export function wantedHorizons(cluster: Cluster, member: MemberState): Horizons {
  const endpoint = wantsPublicHorizon(cluster) && hasPublicDnsName(member) ? publicEndpoint(member) : null;
  return {
    ...specHorizons(cluster.state, cluster.desired, member.name),
    ...(endpoint === null ? {} : { [PUBLIC_HORIZON]: endpoint }),
  };
}

/** Clients are sent to an address only after the member's certificate covers it. */
function usableAddress(cluster: Cluster, row: ConfigMember, name: string): string | undefined {
  const member = cluster.state.members.find((m) => memberHost(m) === row.host);
  const address = member && addressIn(wantedHorizons(cluster, member), name);
  return address && isCertifiedFor(member, horizonHost(address)) ? address : undefined;
}

const addressIn = (horizons: Horizons | undefined, name: string): string | undefined =>
  horizons !== undefined && Object.hasOwn(horizons, name) ? horizons[name] : undefined;

/** An address that never resolves, so that a member without an external address can still be in the replica set. */
const placeholder = (row: ConfigMember, name: string): string =>
  `member-${row._id}.${name.toLowerCase().replace(/[^a-z0-9]/g, '-')}.invalid:${FIRST_PORT}`;

const namesIn = (rows: readonly ConfigMember[]): readonly string[] => Object.keys(rows[0]?.horizons ?? {});

function withAddresses(
  row: ConfigMember,
  names: readonly string[],
  addressOf: (name: string) => string | undefined,
): ConfigMember {
  const { horizons: _, ...rest } = row;
  const entries = names.map((name) => [name, addressOf(name) ?? placeholder(row, name)]);
  return names.length === 0 ? rest : { ...rest, horizons: Object.fromEntries(entries) };
}

/** Appends new members with the horizon names that the others have. */
export function withJoined(
  cluster: Cluster,
  rows: readonly ConfigMember[],
  joining: readonly ConfigMember[],
): readonly ConfigMember[] {
  const names = namesIn(rows);
  const all = [
    ...rows,
    ...joining.map((row) => withAddresses(row, names, (name) => usableAddress(cluster, row, name))),
  ];
  return horizonConflict(all) === null
    ? all
    : [...rows, ...joining.map((row) => withAddresses(row, names, () => undefined))];
}

/** The members with their next horizons. A horizon is added when all remaining members have an address in it. */
export function withHorizons(cluster: Cluster, rows: readonly ConfigMember[]): readonly ConfigMember[] {
  const { state, desired } = cluster;
  const staying = rows.filter((row) => stayingMembers(state).some((m) => memberHost(m) === row.host));
  const wanted = [
    ...Object.keys(desired.horizons?.[0] ?? {}),
    ...(wantsPublicHorizon(cluster) ? [PUBLIC_HORIZON] : []),
  ];
  const kept = namesIn(rows).filter((name) => wanted.includes(name) || !state.horizonNames?.includes(name));
  const added = wanted.filter(
    (name) => !kept.includes(name) && staying.every((row) => usableAddress(cluster, row, name) !== undefined),
  );
  const names = [...kept, ...added];
  const assigned = new Set(rows.flatMap((row) => names.map((name) => usableAddress(cluster, row, name))));
  return rows.map((row) =>
    withAddresses(row, names, (name) => {
      const current = addressIn(row.horizons, name);
      return usableAddress(cluster, row, name) ?? (assigned.has(current) ? undefined : current);
    }),
  );
}

/** Why mongod would reject these horizons; null if it accepts them. */
export function horizonConflict(rows: readonly ConfigMember[]): string | null {
  const repeated = (items: readonly string[]): string | undefined =>
    items.find((item, i) => items.indexOf(item) < i);
  const addresses = (row: ConfigMember): readonly string[] => [
    row.host,
    ...Object.values(row.horizons ?? {}),
  ];
  for (const row of rows) {
    const host = repeated(addresses(row).map(horizonHost));
    if (host !== undefined) return `member ${row.host} would have the name ${host} in two horizons`;
  }
  const address = repeated(rows.flatMap(addresses));
  return address === undefined ? null : `two members would have the address ${address}`;
}

export const isExposed = (state: State): boolean => (state.allowlist?.length ?? 0) > 0;

/** The member's entry in the spec; empty for a member that is leaving or has yet to replace another. */
export const specHorizons = (state: State, desired: Desired, member: string | undefined): Horizons =>
  desired.horizons?.[stayingMembers(state).findIndex(({ name }) => name === member)] ?? {};
