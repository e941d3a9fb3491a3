/** Prevents the deletion of objects that are in use. */

import { belay } from '../../base/commandLine.ts';
import { refused } from '../../base/error.ts';
import { formatCount, formatMoment } from '../../base/units.ts';
import type { ObjectKey } from '../../engine/store.ts';
import type { Holder } from '../../maintenance/service/ports.ts';
import type { ApiDeps } from '../deps.ts';

type Deps = Pick<ApiDeps, 'membersOn' | 'maintenance'>;

/** `Refused` for a host with members, and for a host or topology that maintenance tasks hold. */
export async function refuseInUse(deps: Deps, { kind, name }: ObjectKey): Promise<void> {
  if (kind === 'Host') {
    refuseHostWithMembers(deps, name);
    const holder = deps.maintenance.hostHolderOf(name);
    refuseHeld(`host ${name}`, holder === null ? [] : [holder]);
  }
  if (kind === 'Topology') refuseHeld(`topology ${name}`, await deps.maintenance.topologyHolders(name));
}

/** Deleting a host revokes its agent, which would leave its members unmanaged. */
function refuseHostWithMembers({ membersOn }: Deps, host: string): void {
  const members = membersOn(host);
  if (members.length === 0) return;
  throw refused(
    `host ${host} runs ${formatCount(members.length, 'member')}: ${members.join(', ')}`,
    'move them first (belay move NAME MEMBER); set spec.unschedulable: true to prevent new placements; if the host will not return, use belay host lost',
  );
}

/** Deletion would remove locks during maintenance. */
function refuseHeld(what: string, holders: readonly Holder[]): void {
  const byTask = new Map(holders.map((holder) => [holder.task, holder]));
  if (byTask.size === 0) return;
  const tasks = [...byTask.values()].map(({ task, owner, until }) => {
    const end = until === null ? 'until it is dropped' : `until ${formatMoment(until)}`;
    return `${task} (owner ${owner}) ${end}`;
  });
  const drops = [...byTask.keys()].map((task) => belay(null, 'maintenance', 'drop', task));
  throw refused(
    `${what} is held by maintenance task ${tasks.join(', ')}`,
    `wait for the task, or release its locks: ${drops.join('; ')}`,
  );
}
