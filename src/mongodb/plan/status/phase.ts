/** The phase, the Ready condition and the message: health first, then progress. */

import type { Health } from '../../../model/kinds/health.ts';
import type { Phase } from '../../../model/schema/meta.ts';
import { awaitsCutover } from '../core/activity/migration.ts';
import { brief } from '../core/brief.ts';
import type { Cluster } from '../core/cluster.ts';
import type { Plan } from '../core/decisions.ts';
import type { Assessment } from '../core/health/health.ts';
import type { MemberView } from '../core/interpret.ts';
import { stepName } from '../core/stepNames.ts';
import { wantedMembers } from '../core/topology.ts';
import { holdOf } from '../protection/restore/planner.ts';
import { restorePhase } from '../protection/restore/status.ts';

interface Input extends Cluster {
  readonly plan: Plan;
}

/** The parts of a plan that the status puts into words. */
export interface Activity extends Pick<Plan, 'act' | 'waits'> {
  readonly blocks: readonly Pick<Plan['blocks'][number], 'by' | 'detail'>[];
}

export interface Readiness {
  readonly phase: Phase;
  /** The reason of the Ready condition. */
  readonly reason: string;
  readonly message: string;
}

export function readinessOf(
  input: Input,
  assessment: Assessment,
  all: readonly MemberView[],
  activity: Activity,
): Readiness {
  const phase = phaseOf(input, assessment.health);
  if (phase === 'Ready') {
    const message = `${all.length} of ${wantedMembers(input.desired)} members healthy`;
    return { phase, reason: 'AllMembersHealthy', message };
  }
  const isMigrating = phase === 'Reconciling' && awaitsCutover(input.state);
  const reason =
    holdOf(input)?.reason ?? (isMigrating ? 'Migrating' : reasonOf(phase, assessment.health, all));
  return { phase, reason, message: messageOf(input, phase, assessment, activity) };
}

/** Ready needs the current generation and observation (S15): `converged` is false while any member is unknown. */
function phaseOf(input: Input, health: Health): Phase {
  const { desired, state, plan } = input;
  if (desired.deleting !== null) return 'Deleting';
  if (state.suspended && desired.suspend) return 'Suspended';
  if (health.state === 'Down' || health.state === 'Unknown') return 'Degraded';
  const restoring = restorePhase(input);
  // A restore is often the repair of a degraded database.
  if (restoring !== null && (restoring !== 'Reconciling' || state.restore?.active?.exclusive))
    return restoring;
  const hurtsClients = health.problems.some(
    ({ cause }) => cause === 'RefusingClients' || cause === 'WritesSlow',
  );
  if (restoring === null && plan.converged && !desired.suspend && !hurtsClients) return 'Ready';
  // A planned restart counts as progress unless the plan is blocked.
  if (health.state === 'Degraded' || (health.problems.length > 0 && plan.blocks.length > 0))
    return 'Degraded';
  const works = plan.act !== null || state.pending.length > 0;
  if (plan.blocks.length > 0 && !works) return hasServed(input) ? 'Reconciling' : 'Failed';
  return state.members.every((m) => m.serviceId === null) && plan.act === null ? 'Pending' : 'Reconciling';
}

/** A database that has served applications has not failed, even if it cannot scale up, or waits for its standalone server's stop. */
const hasServed = ({ state, plan }: Input): boolean =>
  plan.blocks.some(({ by }) => by === 'StandaloneRunning') ||
  state.replicaSets.some(
    ({ role, stage, registered }) => stage === 'ready' && (role === 'replicaSet' || registered),
  );

const isOnlyMaintenance = ({ problems }: Health): boolean =>
  problems.length > 0 && problems.every(({ lock }) => lock !== undefined);

function reasonOf(phase: Phase, health: Health, all: readonly MemberView[]): string {
  if (phase === 'Reconciling' && isOnlyMaintenance(health)) return 'InMaintenance';
  const unreachable = all.some((v) => v.member.activated !== null && v.facts === null);
  return phase === 'Degraded' && unreachable ? 'MemberUnreachable' : phase;
}

function messageOf(input: Input, phase: Phase, { health, summary }: Assessment, activity: Activity): string {
  if (phase === 'Suspended') return 'the members are stopped; volumes and credentials are kept';
  const interrupted = health.state === 'Interrupted' && input.state.restore?.active === undefined;
  if (summary !== null && (phase === 'Degraded' || interrupted || isOnlyMaintenance(health))) return summary;
  const [block] = activity.blocks;
  if (block !== undefined)
    return health.state === 'Healthy' ? `reads and writes work; ${block.detail}` : block.detail;
  // A failed restore is still cleaning up.
  const hold = phase === 'Failed' || phase === 'Degraded' ? holdOf(input) : undefined;
  return hold?.message ?? brief(activityOf(activity) ?? 'waiting');
}

/** Summarizes the current action, block or wait, without elapsed times. */
export function activityOf({ act, blocks: [block], waits: [wait] }: Activity): string | null {
  if (act !== null) return `${stepName(act.steps[0]?.kind ?? 'working')}: ${act.detail}`;
  if (block !== undefined) return `${block.by}: ${block.detail}`;
  return wait?.detail ?? null;
}
