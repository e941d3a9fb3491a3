/** The state of the other members of a replica set. */

import type { MemberView } from '../interpret.ts';
import { isHealthy, replicaSetOf } from '../interpret.ts';
import { checkAvailability } from './check.ts';

/** Other unhealthy members. Those outside the configuration are ignored: they may be waiting for this rollout. */
export function unhealthyPeers(view: MemberView, members: readonly MemberView[]): readonly MemberView[] {
  const configured = new Set(replicaSetOf(view, members).members.map((m) => m.name));
  return members.filter((v) => v !== view && configured.has(v.member.name) && !isHealthy(v, members));
}

/** A healthy, caught-up secondary that can become primary. */
export function electableSecondary(primary: MemberView, members: readonly MemberView[]): MemberView | null {
  if (primary.database?.config == null) return null;
  const { electable } = checkAvailability(replicaSetOf(primary, members), [primary.member.name]);
  return members.find((v) => electable.includes(v.member.name)) ?? null;
}
