/** Combines a database's status with an observation made for one lock request. */
import type { FreshHealth } from '../../mongodb/plan/core/freshHealth.ts';
import type { FleetSpec, NodeSpec, ReplicaSetSpec, SetMemberSpec } from './fleetSpec.ts';

/** By member name. Members that did not respond are missing. */
type Observation = ReadonlyMap<string, FreshHealth>;

/** A node is up only if both say so. The configuration and the write concern come from the observation. */
export function confirmedPart(part: FleetSpec, observation: Observation): FleetSpec {
  const names = new Map(part.nodes.map((node) => [node.key, node.name]));
  const sets = (part.replicaSets ?? []).map((set) => confirmedSet(set, names, observation));
  const unsure = new Set(sets.flatMap(({ changing }) => changing));
  return {
    ...part,
    nodes: part.nodes.map((node) =>
      confirmedNode(node, freshOf(node.name, observation), unsure.has(node.key)),
    ),
    replicaSets: sets.map(({ set }) => set),
  };
}

/** An external member of an adoption, named `host:port`, is known only from the heartbeats of the others. */
function freshOf(name: string, observation: Observation): FreshHealth | undefined {
  if (observation.has(name) || !name.includes(':')) return observation.get(name);
  const [live] = [...observation.values()].flatMap(({ replicaSet }) => replicaSet ?? []);
  const member = live?.members.find((one) => one.name === name);
  return member && { healthy: member.healthy, primary: member.primary === true };
}

function confirmedNode(node: NodeSpec, fresh: FreshHealth | undefined, unsure: boolean): NodeSpec {
  const observed = fresh === undefined || unsure ? 'unknown' : fresh.healthy ? 'up' : 'down';
  return {
    ...node,
    state: node.state === 'up' ? observed : node.state,
    stopped: fresh?.stopped === true,
    ...(fresh?.primary ? { role: 'PRIMARY' } : {}),
  };
}

/**
 * `changing` lists the members that vote, or are configured, only according to the status. Either source may be the
 * newer one, so they count toward the majority but are not relied on.
 */
function confirmedSet(
  set: ReplicaSetSpec,
  names: ReadonlyMap<string, string>,
  observation: Observation,
): { readonly set: ReplicaSetSpec; readonly changing: readonly string[] } {
  const keys = [...set.members.map((member) => member.node), ...(set.excluded ?? [])];
  const nameOf = (key: string): string => names.get(key) ?? key;
  const [live] = keys.flatMap((key) => observation.get(nameOf(key))?.replicaSet ?? []);
  if (live === undefined) return { set, changing: [] };
  const members: SetMemberSpec[] = [];
  const excluded: string[] = [];
  const changing: string[] = [];
  for (const node of keys) {
    const known = set.members.find((member) => member.node === node);
    const observed = live.members.find((member) => member.name === nameOf(node));
    if (observed !== undefined && observed.votes >= (known?.votes ?? 0)) {
      const { name: _name, healthy: _healthy, primary: _primary, ...traits } = observed;
      members.push({ node, ...traits });
    } else if (known === undefined) excluded.push(node);
    else {
      members.push(known);
      changing.push(node);
    }
  }
  const otherMembers = live.members.filter(({ name }) => !keys.some((key) => nameOf(key) === name));
  const { writeConcern, writeConcernTags } = live;
  return { set: { ...set, members, excluded, otherMembers, writeConcern, writeConcernTags }, changing };
}
