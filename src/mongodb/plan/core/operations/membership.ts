/** How far other work holds back scaling. */

import { type ActivityKind, isOperation, meet } from '../../../../protocol/concurrency.ts';
import { workUnderWay } from '../activity/underWay.ts';
import type { Cluster } from '../cluster.ts';
import { groupsOf } from '../topology.ts';
import type { Desired, MemberStage, State } from '../types.ts';

/** A replacement lets routers be added, and an operation lets a small group grow. Other work has no exception. */
type Hold = 'replacement' | 'operation' | 'everything';

function holdOf(kind: ActivityKind): Hold {
  if (kind === 'Replace' || kind === 'Move' || kind === 'Replacement') return 'replacement';
  return isOperation(kind) ? 'operation' : 'everything';
}

export const scalingWaitsFor = (cluster: Cluster, hold: Hold): boolean =>
  meet(
    'Scaling',
    workUnderWay(cluster).filter(({ kind }) => holdOf(kind) === hold),
  ).waitsFor !== undefined;

/**
 * Whether a running operation prevents scaling this group. A group without fault tolerance may still grow, because
 * the operation may need the new members.
 */
export const holdsMembership = (cluster: Cluster, group: string): boolean =>
  cluster.state.operation !== null &&
  scalingWaitsFor(cluster, 'operation') &&
  !growsFromFew(cluster.state, cluster.desired, group);

/** The smallest group sizes that tolerate one unavailable member. */
const ENOUGH = 3;

const ENOUGH_ROUTERS = 2;

function growsFromFew({ members }: State, desired: Desired, name: string): boolean {
  const group = groupsOf(desired).find((g) => g.name === name);
  const full = members.filter((m) => m.replicaSet === name && FULL.has(m.stage)).length;
  const enough = group?.role === 'router' ? ENOUGH_ROUTERS : ENOUGH;
  return group !== undefined && full > 0 && full < enough && full < group.component.members.length;
}

const FULL: ReadonlySet<MemberStage> = new Set(['active', 'reloading', 'upgrading']);
