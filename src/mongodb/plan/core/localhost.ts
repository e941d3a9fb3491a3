/**
 * Members that advertise localhost. MongoDB requires that of all members of a replica set or of none, so they share one
 * host until they take its address. `lifecycle/membership/addresses.ts` makes that change.
 */

import { isLoopback } from '../../../model/schema/network.ts';
import { isAdopting } from './activity/adoption.ts';
import type { Cluster } from './cluster.ts';
import { memberHost } from './topology.ts';
import type { MemberState, State } from './types.ts';

export const LOCALHOST = 'localhost';

export const isOnLocalhost = ({ address }: MemberState): boolean => address === LOCALHOST;

/** The host of the members that advertise localhost; null if there are none. */
export const localHostOf = ({ members }: Pick<State, 'members'>): string | null =>
  members.find(isOnLocalhost)?.host ?? null;

export const isChangingAddress = ({ members }: Pick<State, 'members'>): boolean =>
  members.some(({ nextAddress }) => nextAddress !== undefined);

/** The member's `host:port` after a change of its address. */
export const nextHost = (member: MemberState): string | null =>
  memberHost({ ...member, address: member.nextAddress ?? member.address });

/** The address that the members on localhost can take; null if their host has no other, or they are not Belay's to rename yet. */
export function routableAddress({ state, observed }: Pick<Cluster, 'state' | 'observed'>): string | null {
  const host = observed.hosts.find(({ name }) => name === localHostOf(state));
  if (host === undefined || isLoopback(host.address)) return null;
  return state.phase === 'running' && !isAdopting(state) ? host.address : null;
}

/** A replacement of a broken member must not wait for a rolling restart, so it stays on localhost. */
export const staysOnLocalhost = ({ replacement }: MemberState): boolean =>
  replacement?.because === 'Replacing';
