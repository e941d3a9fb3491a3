import { formatBytes } from '../../../../base/units.ts';
import { grownSize, nearlyFullBytes } from '../../../../model/mongodb/volumeGrowth.ts';
import { editSpec } from '../../../../model/remedies/remedy.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import { membersIn } from '../../core/memberIndex.ts';
import {
  act,
  backingOff,
  blockedAt,
  blockForRetry,
  type Planner,
  type PlannerInput,
  verdict,
} from '../../core/planner.ts';
import { pendingOf, withMember } from '../../core/state.ts';
import { componentOf } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { neededVolumeBytes } from '../../protection/restore/snapshots/volumeSize.ts';

/**
 * Expands volumes without touching runtimes or membership. Runs before the planners that need a running process,
 * because a full disk stops mongod. Admission rejects shrinking.
 *
 * The size can be reverted only until a volume has grown. So no volume grows if any disk is known to be too small, and
 * those that may not fit, which only their host can determine, are tried first.
 */
export const planVolumes: Planner = (input) => {
  const { state, observed } = input;
  if (!observed.capabilities.diskGrowth) return null;
  const todo = state.members.filter((m) => sizeFor(input, m) !== null);
  if (todo.length === 0) return null;
  const small = todo.filter((m) => capacityFor(input, m) === 'none');
  if (small.length > 0) return verdict([tooSmall(input, small)]);
  const doubtful = todo.filter((m) => capacityFor(input, m) === 'unsure');
  return verdict(grow(input, doubtful.length > 0 ? doubtful : todo));
};

function grow(input: PlannerInput, members: readonly MemberState[]): readonly (Decision | null)[] {
  const todo = members.filter((m) => pendingOf(input.state, m.name) === null);
  const held = todo.map((m) => backingOff(input, 'growVolume', m.name));
  const help = todo.map((m) => blockForRetry(input, 'growVolume', m.name));
  const ready = todo.filter((_, i) => held[i] === null);
  const steps = ready.map(
    (m): Step => ({ kind: 'growVolume', member: m.name, sizeBytes: sizeFor(input, m) ?? 0 }),
  );
  const size = formatBytes(Math.max(...ready.map((m) => sizeFor(input, m) ?? 0)));
  const detail = `expand the volumes of ${ready.map((m) => m.name).join(', ')} to ${size}${capacityCaveat(input, ready)}`;
  const go = steps.length === 0 ? null : act('VolumeGrowth', steps, detail);
  return [go, ...held, ...help];
}

/** The target size; null unless the volume is known to be smaller. */
function sizeFor(input: PlannerInput, member: MemberState): number | null {
  if (member.volumeId === null || member.stage === 'removing') return null;
  const wanted = Math.max(componentOf(input.desired, member)?.volumeBytes ?? 0, automaticSize(input, member));
  return wanted > (member.volumeBytes ?? wanted) ? wanted : null;
}

/** Zero without `spec.storage.maxSize`. */
function automaticSize(input: PlannerInput, { replicaSet }: MemberState): number {
  const { desired, all } = input;
  if (desired.maxVolumeBytes === undefined) return 0;
  const volumes = membersIn(all, replicaSet).map((view) => ({
    bytes: view.member.volumeBytes ?? 0,
    nearlyFullBytes: nearlyFullBytes(view.facts?.volume),
    neededVolumeBytes: neededVolumeBytes(input, view),
  }));
  return grownSize(volumes, desired.maxVolumeBytes);
}

// ── disk capacity ──────────────────────────────────────────────────────────────────────────────────────────────────

/** The file system of the member's volume; null if it is unreported or does not limit the volume. */
function diskOf({ observed, all }: PlannerInput, { name }: MemberState) {
  if (observed.capabilities.volumesOnHostDisk !== true) return null;
  const volume = all.find((v) => v.member.name === name)?.facts?.volume ?? null;
  return volume === null || volume.totalBytes <= 0 ? null : volume;
}

/**
 * `none`: the size exceeds the disk. `unsure`: the increase exceeds the free space, and the host must check actual
 * usage.
 */
function capacityFor(input: PlannerInput, member: MemberState): 'enough' | 'unsure' | 'none' {
  const [disk, wanted] = [diskOf(input, member), sizeFor(input, member) ?? 0];
  if (disk === null) return 'enough';
  if (wanted > disk.totalBytes) return 'none';
  return wanted > (member.volumeBytes ?? 0) + disk.freeBytes ? 'unsure' : 'enough';
}

function tooSmall(input: PlannerInput, members: readonly MemberState[]): Decision {
  const hosts = [...new Set(members.map((m) => m.host))].map((host) => {
    const [first] = members.filter((m) => m.host === host) as [MemberState];
    return `${formatBytes(diskOf(input, first)?.totalBytes ?? 0)} on host ${host}`;
  });
  const wanted = formatBytes(Math.max(...members.map((m) => sizeFor(input, m) ?? 0)));
  const who = members.map((m) => m.name).join(', ');
  const [volumes, disks] = [
    members.length === 1 ? 'the volume' : 'volumes',
    hosts.length === 1 ? 'disk is' : 'disks are',
  ];
  return blockedAt(
    { members: members.map((m) => m.name) },
    'DiskFull',
    `${volumes} of ${who} cannot be expanded to ${wanted}: the ${disks} only ${hosts.join(', ')}; no volume is expanded until this is fixed`,
    editSpec(
      "expand the hosts' disks, or revert spec.storage.size to the current volume size",
      'spec.storage.size',
    ),
  );
}

function capacityCaveat(input: PlannerInput, members: readonly MemberState[]): string {
  const unsure = members.filter((m) => capacityFor(input, m) === 'unsure');
  const free = unsure.map((m) => `${m.name} ${formatBytes(diskOf(input, m)?.freeBytes ?? 0)}`);
  return free.length === 0
    ? ''
    : `, if their hosts have enough space (free on the disk of ${free.join(', ')})`;
}

/** A volume without a recorded size is assumed to have the spec's. */
export function fillVolumeSizes({ state, desired }: PlannerInput): State {
  let next = state;
  for (const member of state.members) {
    const wanted = componentOf(desired, member)?.volumeBytes ?? null;
    const known = member.volumeBytes ?? null;
    if (member.volumeId === null || known !== null || wanted === null) continue;
    next = withMember(next, member.name, { volumeBytes: wanted });
  }
  return next;
}
