/** Finds the nodes and zones whose failure would cost a replica set its majority, and the pods that a dead node holds. */
import { commandLine } from '../../base/commandLine.ts';
import { formatList } from '../../base/units.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import { kubectlCreate, kubectlEvict } from '../../model/remedies/kubectl.ts';
import { safestFirst } from '../../model/remedies/remedy.ts';
import type { Reported } from './reported.ts';
import type { KubeNode } from './shapes.ts';

export const ZONE_LABEL = 'topology.kubernetes.io/zone';
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';

export interface ClusterNode {
  readonly name: string;
  readonly zone: string | undefined;
  /** The keys of those that keep pods away. Kubernetes also taints cordoned and unreachable nodes. */
  readonly taints: readonly string[];
}

export const clusterNode = ({ metadata, spec }: KubeNode): ClusterNode => ({
  name: metadata.name,
  zone: metadata.labels?.[ZONE_LABEL],
  taints: (spec?.taints ?? []).flatMap(({ key = '', effect }) => (effect === 'PreferNoSchedule' ? [] : key)),
});

export interface Placement {
  readonly namespace: string;
  readonly database: string;
  readonly members: Reported['memberStates'];
  /** The spec says how many members each zone has. */
  readonly hasSites?: boolean;
  /** By the name of each scheduled pod, which is also that of its member. */
  readonly nodeOfPod: ReadonlyMap<string, ClusterNode>;
  /** All nodes of the cluster, or none if the operator may not read them. */
  readonly nodes: () => readonly ClusterNode[];
}

type Domain = 'node' | 'zone';

const nameOf = (domain: Domain, node: ClusterNode | undefined): string | undefined =>
  domain === 'node' ? node?.name : node?.zone;

const isUnreachable = ({ taints }: ClusterNode): boolean => taints.includes('node.kubernetes.io/unreachable');

/** At most one for each replica set. */
export function placementRisks(placement: Placement): readonly Risk[] {
  const voters = placement.members.filter(({ votes }) => votes === 1);
  return [...Map.groupBy(voters, ({ replicaSet }) => replicaSet).values()]
    .filter((set) => set.length > 2)
    .flatMap(
      (set) =>
        crowding(placement, set, 'node') ??
        (placement.hasSites ? undefined : crowding(placement, set, 'zone')) ??
        [],
    );
}

function crowding(placement: Placement, voters: Placement['members'], domain: Domain): Risk | undefined {
  const { namespace, database, nodeOfPod } = placement;
  const groups = Map.groupBy(voters, ({ name }) => nameOf(domain, nodeOfPod.get(name)));
  const [place, crowd = []] =
    [...groups].find(([name, group]) => name !== undefined && 2 * group.length > voters.length) ?? [];
  const member = crowd.findLast(({ state }) => state !== 'PRIMARY');
  const node = member && nodeOfPod.get(member.name);
  if (member === undefined || node === undefined || isUnreachable(node)) return undefined;
  const nodes = placement.nodes();
  const elsewhere = nodes.filter((other) => (nameOf(domain, other) ?? place) !== place);
  if (domain === 'zone' && elsewhere.length === 0) return undefined;
  // The pod tolerates the taints that an administrator gave to its present node.
  const hasRoom = (other: ClusterNode): boolean =>
    other.taints.every((key) => node.taints.includes(key) && !key.startsWith('node.kubernetes.io/')) &&
    (groups.get(nameOf(domain, other))?.length ?? 0) + 1 < crowd.length;
  const canMove = nodes.length === 0 || elsewhere.some(hasRoom);
  const first = canMove
    ? ''
    : `add or uncordon a node${domain === 'zone' ? ' in a further zone' : ''}, then `;
  const { name, replicaSet } = member;
  return {
    reason: domain === 'node' ? 'MajorityOnOneNode' : 'MajorityInOneZone',
    object: `ReplicaSet/${namespace}/${replicaSet}`,
    message: `${domain} ${place} has a majority of the voting members of ${replicaSet}, so its failure would stop writes; ${first}evict pod ${name}`,
    remedies: [
      {
        action: 'EvictPod',
        description: `${first}evict ${name}, so that it moves to another ${domain}`,
        command: kubectlEvict(namespace, name),
        losesData: false,
      },
      {
        action: 'MoveMember',
        description: `if its volume ties ${name} to ${domain} ${place}, give it a new one with an initial sync`,
        command: kubectlCreate(namespace, database, 'Operation', { type: 'Replace', member: name }),
        losesData: false,
      },
    ].slice(0, canMove ? 2 : 1),
  };
}

/**
 * Names the unreachable nodes of a database, because the control plane knows only which members are
 * silent. Undefined if every node answers.
 */
export function unreachableNodesText({ nodeOfPod }: Pick<Placement, 'nodeOfPod'>): string | undefined {
  const silent = [...nodeOfPod]
    .filter(([, node]) => isUnreachable(node))
    .sort(([a], [b]) => a.localeCompare(b));
  const texts = [...Map.groupBy(silent, ([, node]) => node.name)].map(
    ([node, pods]) => `Node ${node}, which runs ${formatList(pods.map(([pod]) => pod))}, is unreachable`,
  );
  return texts.join('. ') || undefined;
}

const taintCommand = (node: string): string =>
  commandLine('kubectl', 'taint', 'node', node, `${OUT_OF_SERVICE}=nodeshutdown:NoExecute`);

/**
 * Reports that the control plane's pod is on a node that does not answer, or waits for a volume that
 * only that node has. Until the node is tainted, a deletion of the pod and its claim does not finish.
 */
export function strandedControlPlane(
  namespace: string,
  pod: string,
  node: ClusterNode,
  waitsForVolume: boolean,
): Risk | undefined {
  if (!isUnreachable(node)) return undefined;
  const isReleased = node.taints.includes(OUT_OF_SERVICE);
  const taint = {
    action: 'TaintNode',
    description: `if node ${node.name} is powered off, release the control plane's pod`,
    command: taintCommand(node.name),
    losesData: false,
  };
  const replace = {
    action: 'DeletePod',
    description: `if the control plane's volume cannot leave node ${node.name}, delete its store; the operator then imports the recovery records`,
    command: commandLine('kubectl', '-n', namespace, 'delete', `pvc/data-${pod}`, `pod/${pod}`),
    losesData: true,
  };
  if (isReleased && !waitsForVolume) return undefined;
  return {
    reason: isReleased ? 'ControlPlaneVolumeUnreachable' : 'ControlPlaneNodeUnreachable',
    object: `Pod/${namespace}/${pod}`,
    message: `the control plane's pod ${pod} ${isReleased ? 'waits for its volume' : 'is'} on node ${node.name}, which is unreachable, so nothing is repaired`,
    remedies: [isReleased ? replace : taint],
  };
}

/** Kubernetes does not move a StatefulSet's pod off a node that does not answer. */
export function deadNodeRemedies({ nodeOfPod }: Placement): Reported['remedies'] {
  const dead = [...nodeOfPod.values()].filter(
    (node) => isUnreachable(node) && !node.taints.includes(OUT_OF_SERVICE),
  );
  return [...new Set(dead.map(({ name }) => name))].map((node) => ({
    reason: 'NodeUnreachable',
    action: 'TaintNode',
    description: `if node ${node} is powered off, release its pods; those whose volumes can be attached elsewhere move with their data`,
    command: taintCommand(node),
    losesData: false,
  }));
}

const OWN_REASONS = [
  'MajorityOnOneNode',
  'MajorityInOneZone',
  'NodeUnreachable',
  'ControlPlaneNodeUnreachable',
  'ControlPlaneVolumeUnreachable',
  'WebhookUnreachable',
];

/** Replaces the earlier remedies of this file, and the control plane's advice about a node that it cannot name. */
export function withPlacementRemedies(
  remedies: Reported['remedies'],
  deadNodes: Reported['remedies'],
  risks: readonly Risk[],
): Reported['remedies'] {
  const others = remedies.filter(
    ({ reason = '', action }) =>
      !OWN_REASONS.includes(reason) && (action !== 'TaintNode' || deadNodes.length === 0),
  );
  const moves = risks.flatMap(({ reason, remedies }) =>
    remedies.map((one) => ({ reason, source: 'Warning', ...one })),
  );
  return safestFirst([...deadNodes, ...others, ...moves]);
}
