import { awaitsArchive } from '../../core/activity/backup.ts';
import { isOnConnectedHost, isOnLostHost } from '../../core/damage.ts';
import type { Decision, Reason } from '../../core/decisions.ts';
import { isHealthy, isOutsideSet } from '../../core/interpret.ts';
import { hasPendingChange } from '../../core/pendingChange.ts';
import {
  act,
  backingOff,
  blockForRetry,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import { isBeingReplaced, isRouter } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';
import { foreignVolume } from '../provisioning/ownership.ts';
import { foreignVolumeBlock, waitingToBeRemoved } from '../removal/removal.ts';
import { awaitConsent } from './onlyCopy.ts';

/** Deletes the runtime, then the volume, of members that have left or never joined. */
export const planRetirement: Planner = (input) => {
  const { members, retired = [] } = input.state;
  const leaving = members.filter((m) => m.stage === 'removing');
  // Unreachable hosts are skipped. A replaced member is kept until its successor votes, which proves the removal committed.
  const left = retired
    .filter((m) => isOnConnectedHost(input.observed, m))
    .filter((m) => !isBeingReplaced(input.state, m) && !isOnLostHost(input.observed, m))
    .filter((m) => m.serviceId !== null || foreignVolume(input, m) === null);
  // Finish members without a runtime first; others may be waiting for them.
  const decisions = [...leaving, ...left]
    .filter((m) => pendingOf(input.state, m.name) === null && isOutsideSet(input, m))
    .sort((a, b) => Number(a.serviceId !== null) - Number(b.serviceId !== null))
    .flatMap(
      (member) =>
        awaitLastRouter(input, member) ??
        awaitShardArchive(input, member) ??
        awaitConsent(input, member) ??
        takeDown(
          input,
          member,
          left.includes(member) && !input.state.drainingShards?.includes(member.replicaSet)
            ? 'Replacing'
            : 'ScaleDown',
        ),
    );
  return verdict(decisions);
};

/** Dedicated runtimes are billed, so surplus ones that never started are deleted even while the others cannot start. */
export const planUnusedRuntimes: Planner = (input) => {
  const { observed, state } = input;
  if (!observed.capabilities.dedicatedRuntimes || state.replicaSets.every((set) => set.stage === 'ready'))
    return null;
  const decisions = state.members
    .filter((m) => m.stage === 'removing' && m.deployedVersion === null)
    .filter((m) => pendingOf(state, m.name) === null && isOutsideSet(input, m))
    .flatMap((member) => takeDown(input, member, 'ScaleDown'));
  return verdict(decisions);
};

/** A sole router is not restarted, so the remaining router gets its changes before the others leave. */
function awaitLastRouter(input: PlannerInput, member: MemberState): readonly Decision[] | null {
  const { members } = input.state;
  const staying = members.filter((m) => isRouter(m) && m.stage !== 'removing');
  const [last, ...others] = staying;
  const serves = input.all.some((v) => v.member.name === member.name && isHealthy(v, input.all));
  if (!isRouter(member) || !serves || last === undefined || others.length > 0) return null;
  // A change of config servers will change the routers' config.
  const moving = members.some((m) => m.role === 'configServer' && m.stage !== 'active');
  if (!moving && !hasPendingChange(input, last)) return null;
  const detail = `${member.name} will be removed after ${last.name} is updated, because the last router cannot restart without downtime`;
  return [wait('WaitingForRouter', detail, member.name)];
}

function awaitShardArchive(input: PlannerInput, { replicaSet }: MemberState): readonly Decision[] | null {
  if (!awaitsArchive(input.state, replicaSet)) return null;
  const detail = `the members of ${replicaSet} will be deleted when its oplog is archived up to its removal`;
  return [wait('WaitingForArchive', detail)];
}

function takeDown(input: PlannerInput, member: MemberState, because: Reason): readonly Decision[] {
  if (member.serviceId === null && member.volumeId === null) {
    const detail = `${member.name} will be removed after its hosts confirm that it has no service or volume`;
    return [wait('ObservationStale', detail, member.name)];
  }
  const kind = member.serviceId !== null ? 'deleteRuntime' : 'deleteVolume';
  const strange = kind === 'deleteVolume' ? foreignVolumeBlock(input, member) : null;
  if (strange !== null) return [strange];
  const held = backingOff(input, kind, member.name) ?? awaitHost(input, member);
  const help = blockForRetry(input, kind, member.name);
  if (held !== null) return help === null ? [held] : [held, help];
  return [
    act(
      because,
      [{ kind, member: member.name }],
      kind === 'deleteRuntime' ? `stop and remove ${member.name}` : `delete the volume of ${member.name}`,
    ),
  ];
}

function awaitHost(input: PlannerInput, member: MemberState): Decision | null {
  const host = input.observed.hosts.find((h) => h.name === member.host);
  if (member.host === null || host === undefined || host.connected) return null;
  return waitingToBeRemoved(input, member);
}
