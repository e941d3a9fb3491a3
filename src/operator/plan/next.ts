/** Decides what a reconcile of a MongoDB does next, from the desired and the observed state alone. */

import { equalValues } from '../../base/equal.ts';
import type { Millis } from '../../base/units.ts';
import { parallelShardsOf } from '../../model/kinds/parallelShards.ts';
import { type Loose, mapAt, withoutNulls } from '../../model/schema/paths.ts';
import { isApplied } from './apply.ts';
import {
  automationConfigOf,
  type ConfigInputs,
  hostnamesOf,
  isReached,
  lagging,
} from './automationConfig.ts';
import {
  CLAIM_TERMINATING,
  type Deployment,
  type Hold,
  holdOf,
  outdatedIfReleased,
  scaleDownHold,
} from './claims.ts';
import type { Database, Group } from './database.ts';
import { isDeleting, type KubeObject, type Manifest, STATEFULSET_LABEL } from './objects.ts';
import { hasDataAtRoot } from './opsManagerPod.ts';
import { isObserved, isRunning, isUpdated, type NotReady, notReady } from './pods.ts';
import { reportedIn } from './reported.ts';
import { planRollout, type Rollout, type Workload } from './rollout.ts';
import { type BlockedScaleUp, blockedScaleUp } from './scaleUp.ts';
import { servicesOf } from './services.ts';
import type { Claim, StatefulSet } from './shapes.ts';
import { type AgentSettings, type PodDefaults, statefulSetOf } from './statefulSet.ts';
import { failed, Halt, type Outcome, pending, ready } from './status.ts';
import { expansionOf, expansionWarning, keepsTemplates, storedTemplates } from './volumes.ts';

export interface Observed extends Deployment {
  /** Hostnames of the registered agents. Belay accepts processes before their agents register. */
  readonly agents: readonly string[] | 'any';
  readonly statefulSets: readonly StatefulSet[];
  readonly services: readonly KubeObject[];
  readonly claims: readonly Claim[];
  readonly accepted: ReadonlyMap<string, string>;
  readonly now: Millis;
}

export type Action =
  | { readonly type: 'apply'; readonly object: Manifest }
  | { readonly type: 'delete' | 'orphan'; readonly object: KubeObject }
  | {
      readonly type: 'expand';
      readonly object: KubeObject;
      readonly size: string;
      readonly automatic: boolean;
    };

/** Whether an action holds up a rollout. A refused automatic expansion is tried again and again, and must not delay other changes. */
export const holdsRollout = (action: Action): boolean => action.type !== 'expand' || !action.automatic;

interface Plan {
  readonly actions: readonly Action[];
  readonly rollout: Rollout;
  readonly notReady: readonly NotReady[];
  /** Names of the StatefulSets whose volumes are being expanded. */
  readonly resizing: readonly string[];
  readonly warnings: readonly string[];
  /** The outdated pods that stay because of their claims. */
  readonly holds: readonly Hold[];
  readonly blockedScaleUp: BlockedScaleUp | undefined;
  readonly outcome: Outcome;
}

/** The number of pods that a StatefulSet needs to run these processes. */
function podsFor(name: string, hostnames: readonly string[]): number {
  const matches = hostnames.map((hostname) => /^([^.]+)-(\d+)\./.exec(hostname));
  return Math.max(0, ...matches.map((match) => (match?.[1] === name ? Number(match[2]) + 1 : 0)));
}

/** Ops Manager gets one membership change per replica set at a time. Belay's planner orders them itself. */
function nextStep(database: Database, { config, goal }: Observed): Database {
  if (goal.belay !== undefined) return database;
  const { model, name } = database;
  if (model.type === 'ShardedCluster' && podsFor(`${name}-${model.shardCount}`, hostnamesOf(config)) > 0)
    throw new Halt(failed('InvalidSpec', 'spec.shardCount: removing shards is not supported'));
  const groups = database.groups.map((group) => {
    const size = podsFor(group.name, hostnamesOf(config));
    if (size === 0) return group;
    // A member that never reached the goal state can always be removed again.
    const stuck =
      lagging(config, goal).length === 1 && podsFor(group.name, lagging(config, goal)) > group.size;
    return { ...group, size: isReached(config, goal) || stuck ? size + Math.sign(group.size - size) : size };
  });
  return { ...database, groups };
}

/** The automation config to publish, if any. It precedes workload changes, so that a refused spec touches no pod. */
export function nextConfig(database: Database, inputs: ConfigInputs, observed: Observed): Loose | undefined {
  if (scaleDownHold(database, observed) !== undefined) return undefined;
  const config = automationConfigOf(nextStep(database, observed), inputs, observed.config);
  if (equalValues(withoutNulls(config), withoutNulls(observed.config))) return undefined;
  const { agents } = observed;
  const added = hostnamesOf(config).filter((hostname) => !hostnamesOf(observed.config).includes(hostname));
  return agents === 'any' || added.every((hostname) => agents.includes(hostname)) ? config : undefined;
}

const named = <T extends Manifest>(objects: readonly T[], name: string): T | undefined =>
  objects.find(({ metadata }) => metadata.name === name);

const podsOf = (group: Group, { pods }: Observed): Observed['pods'] =>
  pods.filter(({ metadata }) => metadata.labels?.[STATEFULSET_LABEL] === group.name);

export function planWorkloads(
  database: Database,
  defaults: PodDefaults,
  agent: AgentSettings,
  observed: Observed,
): Plan {
  const { config, goal } = observed;
  // A removed process keeps its pod until it has left its replica set.
  const inUse = [...hostnamesOf(config), ...goal.processes.map(({ hostname }) => hostname)];
  const groups = nextStep(database, observed).groups.map((group) => {
    const set = named(observed.statefulSets, group.name);
    const replicas = set?.spec?.replicas ?? 0;
    const held = agent.isBelay || isReached(config, goal) ? 0 : replicas;
    // A restored control plane still lists processes that have left since its backup. Their pods return only to restore a majority.
    const mayReturn = set === undefined || !agent.isBelay || goal.belay?.reason === 'QuorumLost';
    const leaving = Math.min(podsFor(group.name, inUse), mayReturn ? Number.POSITIVE_INFINITY : replicas);
    return { ...group, size: Math.max(group.size, podsFor(group.name, hostnamesOf(config)), leaving, held) };
  });
  const services = servicesOf({ ...database, groups });
  const sets = groups.map((group) => {
    const set = named(observed.statefulSets, group.name);
    const dataAtRoot = hasDataAtRoot(group, set, observed.claims);
    // A StatefulSet is recreated without its pods when their volumes grow.
    const current = set?.spec?.template ?? podsOf(group, observed)[0];
    const wanted = statefulSetOf(database, group, defaults, agent, dataAtRoot, current && mapAt(current));
    return planGroup(database, group, wanted, observed);
  });
  const workloads = sets.flatMap(({ workload }) => workload ?? []);
  // Until every StatefulSet has the new template, it is unknown which pods are outdated.
  const rollout = planRollout(
    workloads.length === sets.length ? workloads : [],
    observed.now,
    parallelShardsOf(database.model),
  );
  const obsolete = [
    ...observed.services.filter(({ metadata }) => named(services, metadata.name) === undefined),
    ...observed.statefulSets.filter(
      ({ metadata: { name } }) => !groups.some((group) => group.name === name) && podsFor(name, inUse) === 0,
    ),
  ].filter((object) => !isDeleting(object));
  const plan = {
    actions: [
      ...services
        .filter(
          (object) => !isApplied(named(observed.services, object.metadata.name), object, observed.accepted),
        )
        .map((object): Action => ({ type: 'apply', object })),
      ...sets.flatMap(({ actions }) => actions),
      ...[...(database.model.paused ? [] : rollout.stopped), ...obsolete].map(
        (object): Action => ({ type: 'delete', object }),
      ),
    ],
    rollout: agent.isBelay ? rollout : { ...rollout, restarts: [], awaited: [] },
    notReady: sets.flatMap((set) => set.notReady),
    resizing: sets.flatMap(({ resizing }) => resizing),
    warnings: sets.flatMap(({ warnings }) => warnings),
    holds: sets.flatMap(({ holds }) => holds),
    blockedScaleUp: workloads.flatMap((workload) => blockedScaleUp(database, workload) ?? [])[0],
  };
  return { ...plan, outcome: outcomeOf(database, plan, observed) };
}

function planGroup(
  database: Database,
  group: Group,
  wanted: Manifest,
  observed: Observed,
): Pick<Plan, 'actions' | 'notReady' | 'resizing' | 'warnings' | 'holds'> & { readonly workload?: Workload } {
  const set = named(observed.statefulSets, group.name);
  const pods = podsOf(group, observed).map((pod) =>
    observed.goal.belay === undefined ? pod : outdatedIfReleased(pod, observed.terminating),
  );
  const all = pods.flatMap((pod) => holdOf(pod, observed) ?? []);
  const held = all.map(({ pod }) => pod);
  // With Ops Manager, the StatefulSet controller would replace the pods.
  const desired =
    held.length === 0
      ? wanted
      : { ...wanted, spec: { ...wanted.spec, updateStrategy: { type: 'OnDelete' } } };
  const holds = all.filter((hold) =>
    pods.some((pod) => pod.metadata.name === hold.pod && set && isObserved(set) && !isUpdated(set, pod)),
  );
  const state = notReady(group.name, group.size, set, pods);
  const idle = { holds, resizing: [], warnings: [], notReady: state === undefined ? [] : [state] };
  if (set === undefined || isDeleting(set)) return { ...idle, actions: [{ type: 'apply', object: desired }] };

  const members = reportedIn(observed.goal.belay).memberStates;
  const { claims, templateOutdated } = expansionOf(database, group, set, observed.claims, members);
  const hasSizeOfSpec = claims.every(({ automatic }) => automatic);
  const resizing = templateOutdated || !hasSizeOfSpec ? [group.name] : [];
  // Other changes go ahead while the claims grow.
  const object =
    templateOutdated || keepsTemplates(database, group, set)
      ? { ...desired, spec: { ...desired.spec, volumeClaimTemplates: storedTemplates(set) } }
      : desired;
  const applied = isApplied(set, object, observed.accepted);
  // Only once the API server has accepted the rest of the spec can it be trusted to accept the new StatefulSet.
  if (applied && templateOutdated && hasSizeOfSpec)
    return { ...idle, resizing, actions: [{ type: 'orphan', object: set }] };
  return {
    ...idle,
    resizing,
    warnings: claims.filter(({ requested }) => requested).map(expansionWarning),
    actions: [
      ...(applied ? [] : [{ type: 'apply', object } as const]),
      ...claims
        .filter(({ requested }) => !requested)
        .map(({ claim, size, automatic }): Action => ({ type: 'expand', object: claim, size, automatic })),
    ],
    ...(applied && isObserved(set) && { workload: { group, set, pods, held } }),
  };
}

function outcomeOf(database: Database, plan: Omit<Plan, 'outcome'>, observed: Observed): Outcome {
  const { config, goal, agents, pods } = observed;
  const hold = plan.holds.find(({ needsUser }) => needsUser) ?? plan.holds[0];
  const refusal =
    scaleDownHold(database, observed) ??
    (hold?.needsUser ? `The rollout is held: ${hold.message}` : undefined);
  if (refusal !== undefined) return failed(CLAIM_TERMINATING, `${refusal}. See status.remedies`);
  if (plan.blockedScaleUp !== undefined) return plan.blockedScaleUp.outcome;
  const [first] = plan.notReady;
  const [error] = plan.notReady.flatMap(({ errors }) => errors);
  const waiting =
    first && pending('StatefulSetNotReady', `StatefulSet not ready: ${error?.message ?? first.name}`);
  if (waiting !== undefined && (error !== undefined || !pods.some(isRunning))) return waiting;
  if (plan.resizing.length > 0)
    return pending(
      'VolumeResizing',
      `Waiting for the PersistentVolumeClaims of ${plan.resizing.join(', ')} to be expanded`,
    );
  if (database.model.suspend && goal.belay !== undefined) return pending('Suspended', 'spec.suspend is true');
  if (goal.belay?.reason === 'SuspendedOutsideConfig')
    return pending('Suspended', 'Suspended with belay suspend; belay resume starts it again');
  if (!isReached(config, goal)) {
    const message =
      goal.belay?.message || `Waiting for the goal state on ${lagging(config, goal).join(', ')}`;
    // Pods that are being recreated bring the majority back by themselves.
    const recovering = goal.belay?.reason === 'QuorumLost' && waiting !== undefined;
    return goal.belay?.blocked && !recovering
      ? failed(goal.belay.reason || 'Blocked', message)
      : pending('GoalStateNotReached', message);
  }
  if (hold !== undefined) return pending('RollingUpdate', `The rollout waits: ${hold.message}`);
  if (waiting !== undefined) return waiting;
  const unlisted = database.groups.find(({ name, size }) => podsFor(name, hostnamesOf(config)) !== size);
  if (unlisted !== undefined && agents !== 'any')
    return pending(
      'AgentsNotRegistered',
      `Waiting for ${unlisted.size} agents named ${unlisted.name}-N.${unlisted.domain}; registered: ${agents.join(', ') || 'none'}. Check spec.clusterDomain`,
    );
  return plan.actions.some(holdsRollout) || database.groups.some(({ draining }) => draining)
    ? pending('Updating', 'Updating StatefulSets and Services')
    : ready('Running');
}
