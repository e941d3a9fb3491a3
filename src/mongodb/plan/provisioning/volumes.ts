import { formatBytes } from '../../../base/units.ts';
import type { Decision, Step } from '../decisions.ts';
import { act, backingOff, blocked, helpNeeded, type Planner, type Scene, verdict } from '../planner.ts';
import { pendingOf } from '../state.ts';
import { componentOf } from '../topology.ts';
import type { MemberState } from '../types.ts';

/**
 * Expands volumes without touching runtimes or membership. Runs before the planners that need a running process,
 * because a full disk stops mongod. Admission rejects shrinking.
 *
 * The size can be reverted only until a volume has grown. So no volume grows if any disk is known to be too small, and
 * those that may not fit, which only their host can determine, are tried first.
 */
export const planVolumes: Planner = (scene) => {
  const { desired, state, observed } = scene;
  if (desired.deleting !== null || desired.suspend || !observed.capabilities.diskGrowth) return null;
  const todo = state.members.filter((m) => sizeFor(scene, m) !== null);
  if (todo.length === 0) return null;
  const small = todo.filter((m) => roomFor(scene, m) === 'none');
  if (small.length > 0) return verdict([tooSmall(scene, small)], false);
  const doubtful = todo.filter((m) => roomFor(scene, m) === 'unsure');
  return verdict(grow(scene, doubtful.length > 0 ? doubtful : todo), false);
};

function grow(scene: Scene, members: readonly MemberState[]): readonly (Decision | null)[] {
  const todo = members.filter((m) => pendingOf(scene.state, m.name) === null);
  const held = todo.map((m) => backingOff(scene, 'growVolume', m.name));
  const help = todo.map((m) => helpNeeded(scene, 'growVolume', m.name));
  const ready = todo.filter((_, i) => held[i] === null);
  const steps = ready.map(
    (m): Step => ({ kind: 'growVolume', member: m.name, sizeBytes: sizeFor(scene, m) ?? 0 }),
  );
  const size = formatBytes(Math.max(...ready.map((m) => sizeFor(scene, m) ?? 0)));
  const detail = `expand the volumes of ${ready.map((m) => m.name).join(', ')} to ${size}${doubts(scene, ready)}`;
  const go = steps.length === 0 ? null : act('VolumeGrowth', steps, detail);
  return [go, ...held, ...help];
}

/** The target size; null unless the volume is known to be smaller. */
export function sizeFor({ desired }: Pick<Scene, 'desired'>, member: MemberState): number | null {
  if (member.volumeId === null || member.stage === 'removing') return null;
  const wanted = componentOf(desired, member.role)?.volumeBytes ?? null;
  const has = member.volumeBytes ?? null;
  return wanted !== null && has !== null && wanted > has ? wanted : null;
}

// ── disk capacity ──────────────────────────────────────────────────────────────────────────────────────────────────

/** The file system of the member's volume; null if it is unreported or does not limit the volume. */
function diskOf({ observed, all }: Scene, { name }: MemberState) {
  if (observed.capabilities.volumesOnHostDisk !== true) return null;
  const volume = all.find((v) => v.member.name === name)?.facts?.volume ?? null;
  return volume === null || volume.totalBytes <= 0 ? null : volume;
}

/**
 * `none`: the size exceeds the disk. `unsure`: the increase exceeds the free space, and the host must check actual
 * usage.
 */
function roomFor(scene: Scene, member: MemberState): 'enough' | 'unsure' | 'none' {
  const [disk, wanted] = [diskOf(scene, member), sizeFor(scene, member) ?? 0];
  if (disk === null) return 'enough';
  if (wanted > disk.totalBytes) return 'none';
  return wanted > (member.volumeBytes ?? 0) + disk.freeBytes ? 'unsure' : 'enough';
}

function tooSmall(scene: Scene, members: readonly MemberState[]): Decision {
  const hosts = [...new Set(members.map((m) => m.host))].map((host) => {
    const [first] = members.filter((m) => m.host === host) as [MemberState];
    return `${formatBytes(diskOf(scene, first)?.totalBytes ?? 0)} on host ${host}`;
  });
  const wanted = formatBytes(Math.max(...members.map((m) => sizeFor(scene, m) ?? 0)));
  const who = members.map((m) => m.name).join(', ');
  const [volumes, disks] = [
    members.length === 1 ? 'the volume' : 'volumes',
    hosts.length === 1 ? 'disk is' : 'disks are',
  ];
  return blocked(
    'DiskFull',
    'capacity',
    `${volumes} of ${who} cannot be expanded to ${wanted}: the ${disks} only ${hosts.join(', ')}; no volume is expanded until this is fixed`,
    "expand the hosts' disks, or revert spec.storage.size to the current volume size",
  );
}

function doubts(scene: Scene, members: readonly MemberState[]): string {
  const unsure = members.filter((m) => roomFor(scene, m) === 'unsure');
  const free = unsure.map((m) => `${m.name} ${formatBytes(diskOf(scene, m)?.freeBytes ?? 0)}`);
  return free.length === 0
    ? ''
    : `, if their hosts have enough space (free on the disk of ${free.join(', ')})`;
}
