/** mongod reads replication.oplogSizeMB only when it creates the oplog. Later changes need replSetResizeOplog on each member. */

import { MIN_OPLOG_RESIZE_MB } from '../../../../model/mongodb/serverOptions.ts';
import { valueAt } from '../../../../model/schema/paths.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import type { Step } from '../../core/decisions.ts';
import { isHealthy, stateOf } from '../../core/interpret.ts';
import { act, backingOff, type Planner, verdict } from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import { componentOf } from '../../core/topology.ts';
import type { Desired, MemberState } from '../../core/types.ts';
import { awaitUnlock } from './fsyncLock.ts';

/** The requested size in MB, or null when there is none or it has been applied to this member. */
export function pendingOplogSize(desired: Desired, member: MemberState): number | null {
  const size = Number(valueAt(componentOf(desired, member)?.mongodConfig, ['replication', 'oplogSizeMB']));
  return size >= MIN_OPLOG_RESIZE_MB && size !== member.oplogSizeMB ? size : null;
}

/** Resizes secondaries before primaries. An unhealthy member holds up no other: it may need a larger oplog on its sync source. */
export const planOplog: Planner = (input) => {
  const { desired, state, all } = input;
  if (desired.deleting !== null || desired.suspend) return null;
  const due = all.flatMap((view) => {
    const { name, stage } = view.member;
    const sizeMB = pendingOplogSize(desired, view.member);
    const joined =
      stage === 'active' || ((stage === 'healthy' || stage === 'syncing') && isAdoptionAt(state, 'Moving'));
    if (sizeMB === null || !joined || pendingOf(state, name) !== null) return [];
    if (!isHealthy(view, all)) return [];
    return [
      {
        name,
        sizeMB,
        primary: stateOf(view) === 'PRIMARY',
        held: awaitUnlock(input, view, 'the new oplog size') ?? backingOff(input, 'resizeOplog', name),
      },
    ];
  });
  const ready = due.filter(({ held }) => held === null);
  const batch = ready.every(({ primary }) => primary) ? ready : ready.filter(({ primary }) => !primary);
  const steps = batch.map(({ name, sizeMB }): Step => ({ kind: 'resizeOplog', member: name, sizeMB }));
  const detail = `resize the oplog of ${batch.map(({ name, sizeMB }) => `${name} to ${sizeMB} MB`).join(', ')}`;
  const resize = steps.length === 0 ? null : act('ConfigurationChanged', steps, detail);
  return verdict([resize, ...due.map(({ held }) => held)]);
};
