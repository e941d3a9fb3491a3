/** Finds new pods that cannot be scheduled until the outdated ones are replaced, which in turn wait for the new ones. */
import type { RemedyStatus } from '../../model/kinds/statusProblem.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import type { Database, Group } from './database.ts';
import { isScheduled, isUpdated, podErrors } from './pods.ts';
import type { Workload } from './rollout.ts';
import type { Pod } from './shapes.ts';
import { failed, type Outcome } from './status.ts';

const REASON = 'OutdatedAntiAffinity';

const SIZE_FIELDS: Partial<Record<Group['role'], string>> = {
  config: 'configServerCount',
  shard: 'mongodsPerShardCount',
  mongos: 'mongosCount',
};

export interface BlockedScaleUp {
  readonly outcome: Outcome;
  readonly remedy: RemedyStatus;
}

/** The scheduler gives this cause only for a node that the pod's own rules allow. */
const isRepelled = (pod: Pod): boolean =>
  podErrors(pod).some(({ message }) => message.includes('existing pods anti-affinity'));

const namesOf = (pods: readonly Pod[]): string => pods.map(({ metadata }) => metadata.name).join(', ');

/**
 * The operator does not replace an outdated pod first, because a new pod could take its place on the node, and leave the member
 * that has the data unschedulable.
 */
export function blockedScaleUp(
  { resource }: Database,
  { group, set, pods }: Workload,
): BlockedScaleUp | undefined {
  const field = SIZE_FIELDS[group.role] ?? 'members';
  // The status keeps the sizes of the last Running phase.
  const previousSize = Number(resource.status?.[field] ?? group.size);
  const outdated = pods.filter((pod) => isScheduled(pod) && !isUpdated(set, pod));
  const repelled = pods.filter((pod) => isUpdated(set, pod) && isRepelled(pod));
  if (previousSize >= group.size || outdated.length === 0 || repelled.length === 0) return undefined;

  const { name, namespace } = resource.metadata;
  const scaleTo = (size: number): string =>
    kubectl(namespace, 'scale', `mongodb/${name}`, `--replicas=${size}`);
  const untilReady = kubectl(namespace, 'wait', `mongodb/${name}`, '--for=condition=Ready', '--timeout=1h');
  const description = `set spec.${field} to ${previousSize}, wait until the pods have the new template, and then set it to ${group.size} again`;
  return {
    outcome: failed(
      REASON,
      `${namesOf(repelled)} cannot be scheduled, because the previous anti-affinity rule is still in effect on ${namesOf(outdated)}; ${description}`,
    ),
    remedy: {
      reason: REASON,
      action: 'EditSpec',
      field: `spec.${field}`,
      description,
      ...(field === 'members' && {
        command: [scaleTo(previousSize), untilReady, scaleTo(group.size)].join(' && '),
      }),
      losesData: false,
    },
  };
}
