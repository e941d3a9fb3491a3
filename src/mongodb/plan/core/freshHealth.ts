/** Applies the definition of health to observations made outside a reconcile. */
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Timing } from '../../../model/kinds/timing.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import type { ReplicaSetModel } from './availability/check.ts';
import { hasEnded, isHealthy, latestConfigOf, replicaSetOf, stateOf, view } from './interpret.ts';
import { plannedMember } from './state.ts';

export interface FreshHealth {
  readonly healthy: boolean;
  readonly primary: boolean;
  /** No process exists. One that is starting, or that its agent cannot connect to, may be voting. */
  readonly stopped?: boolean;
  /** The member's replica set, if its configuration is known. */
  readonly replicaSet?: ReplicaSetModel;
}

const ROLES = {
  replica: 'replicaSet',
  shard: 'shardServer',
  config: 'configServer',
  router: 'router',
} as const;

/** Health by member name. `facts` has one entry for each of `members`; a member with null is left out of the result. */
export function freshHealth(
  members: readonly MemberStatus[],
  facts: readonly (MemberFacts | null)[],
  timing?: Timing,
): ReadonlyMap<string, FreshHealth> {
  const all = members.map(({ name, role, replicaSet = '', host, port }, i) => {
    const group = {
      name: replicaSet,
      memberPrefix: replicaSet,
      role: ROLES[role ?? 'replica'],
      shardIndex: null,
    } as const;
    const member = { ...plannedMember(group, i), name, address: host ?? null, port: port ?? null };
    return view(member, { name, connected: true, observedAt: null, facts: facts[i] ?? null }, timing);
  });
  return new Map(
    all
      .filter((v) => v.facts !== null)
      .map((v) => [
        v.member.name,
        {
          healthy: isHealthy(v, all),
          primary: stateOf(v) === 'PRIMARY',
          ...(hasEnded(v) ? { stopped: true } : {}),
          ...(latestConfigOf(v, all) === null ? {} : { replicaSet: replicaSetOf(v, all) }),
        },
      ]),
  );
}
