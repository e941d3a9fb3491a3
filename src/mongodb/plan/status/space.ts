/** Warns about low disk space early, because the members of a replica set fill their disks at about the same time. */
import { formatBytes } from '../../../base/units.ts';
import type { MemberView } from '../core/interpret.ts';
import { SPACE_WARNING } from '../core/limits.ts';
import type { Observed } from '../core/types.ts';

interface Disk {
  readonly what: string;
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface SpaceVerdict {
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: 'Enough' | 'Low' | 'NotReported';
  readonly message: string;
}

/**
 * Checks the data volumes and the hosts' disks, which hold the logs. Whole percentages limit status writes. Belay only
 * warns: a restart or step-down would move the load to members that are just as full.
 */
export function spaceOf(all: readonly MemberView[], observed: Observed): SpaceVerdict {
  const disks = [...volumes(all), ...hosts(all, observed)];
  if (disks.length === 0)
    return { status: 'Unknown', reason: 'NotReported', message: 'no member has reported its disk usage' };
  const low = disks.filter((disk) => disk.freeBytes < disk.totalBytes * SPACE_WARNING);
  if (low.length === 0)
    return { status: 'True', reason: 'Enough', message: 'all disks have enough free space' };
  const said = low.map(({ what, totalBytes, freeBytes }) => {
    const used = Math.floor((1 - freeBytes / totalBytes) * 100);
    return `${what} is ${used} % full (of ${formatBytes(totalBytes)})`;
  });
  const advice = 'free or add disk space; members stop when the disk is full';
  return { status: 'False', reason: 'Low', message: `${said.join(', ')}; ${advice}` };
}

/** Warns about volumes whose requested size exceeds their disk's capacity. */
export function overcommitWarnings(all: readonly MemberView[], observed: Observed): string[] {
  if (observed.capabilities.volumesOnHostDisk !== true) return [];
  return all.flatMap(({ member, facts }) => {
    const [promised, total] = [member.volumeBytes ?? 0, facts?.volume?.totalBytes ?? 0];
    if (member.stage === 'removing' || total <= 0 || promised <= total) return [];
    const where = member.host === null ? '' : ` on host ${member.host}`;
    return [
      `the volume of ${member.name} requests ${formatBytes(promised)}, but its disk${where} has a capacity of ${formatBytes(total)}`,
    ];
  });
}

const volumes = (all: readonly MemberView[]): readonly Disk[] =>
  all.flatMap(({ member, facts }) => {
    const volume = facts?.volume ?? null;
    return volume === null || volume.totalBytes <= 0
      ? []
      : [{ ...volume, what: `the volume of ${member.name}` }];
  });

const hosts = (all: readonly MemberView[], observed: Observed): readonly Disk[] => {
  const carrying = new Set(all.map((v) => v.member.host));
  return observed.hosts.flatMap(({ name, disk }) =>
    !carrying.has(name) || disk === undefined || disk.totalBytes <= 0
      ? []
      : [{ ...disk, what: `the disk of host ${name}` }],
  );
};
