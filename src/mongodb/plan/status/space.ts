/** Warns about low disk space early, because the members of a replica set fill their disks at about the same time. */

import { formatBytes, formatList } from '../../../base/units.ts';
import type { Remedy } from '../../../model/remedies/remedy.ts';
import { limitRemedies } from '../core/health/limits.ts';
import type { MemberView } from '../core/interpret.ts';
import { SPACE_WARNING } from '../core/limits.ts';
import { freeDisk, type PlannerInput } from '../core/planner.ts';
import type { Report } from '../core/problems.ts';
import type { Observed } from '../core/types.ts';

interface Disk {
  readonly what: string;
  /** A member that uses it. */
  readonly member: string;
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/**
 * Checks the data volumes and the hosts' disks, which hold the logs. Whole percentages limit status writes. Belay only
 * warns: a restart or step-down would move the load to members that are just as full.
 */
export function diskSpaceReport(input: PlannerInput): Report {
  const type = 'DiskSpace';
  const disks = [...volumes(input.all), ...hosts(input)];
  if (disks.length === 0)
    return {
      type,
      status: 'Unknown',
      reason: 'NotReported',
      message: 'no member has reported its disk usage',
    };
  const low = disks.filter((disk) => disk.freeBytes < disk.totalBytes * SPACE_WARNING);
  const lackInodes = input.all.filter(isShortOfInodes);
  if (low.length === 0 && lackInodes.length === 0)
    return { type, status: 'True', reason: 'Enough', message: 'all disks have enough free space' };
  const byUsage = Map.groupBy(low, ({ totalBytes, freeBytes }) => {
    const used = Math.floor((1 - freeBytes / totalBytes) * 100);
    return `${used} % full (of ${formatBytes(totalBytes)})`;
  });
  const said = [...byUsage].map(
    ([usage, same]) =>
      `${formatList(same.map(({ what }) => what))} ${same.length === 1 ? 'is' : 'are'} ${usage}`,
  );
  const names = formatList(lackInodes.map(({ member }) => member.name));
  if (lackInodes.length > 0) said.push(`few or no inodes are free on the volume of ${names}`);
  const message = `${said.join(', ')}; members stop when the disk is full`;
  return {
    code: 'DiskSpaceLow',
    message,
    remedies: [
      ...low.flatMap(({ member }) => [freeDisk(input, member), ...deleteKeptData(input, member)]),
      ...lackInodes.flatMap((view) => limitRemedies(input.desired, view, 'Inodes')),
    ],
  };
}

/** An agent reports a limit only when it is near. */
export const isShortOfInodes = ({ facts }: MemberView): boolean =>
  facts?.limits?.some(({ name }) => name === 'Inodes') === true;

/** A remedy for each restore whose previous data is still on the member's volume. */
export function deleteKeptData({ state, desired }: PlannerInput, member: string): readonly Remedy[] {
  const directories = (state.restore?.kept ?? []).filter(
    ({ expired, directories }) =>
      !expired && directories?.members.some(({ name, hasData }) => name === member && hasData),
  );
  const collections = (state.replacedCollections ?? []).filter(
    ({ dropAt, doubtful }) => dropAt === undefined && !doubtful,
  );
  const annotated = desired.kubernetes ? ', with the annotation belay.dev/delete-files=true,' : '';
  return [...directories, ...collections].map(({ name }) => ({
    action: 'DeleteRestore',
    restore: name,
    description: `if restore ${name} will not be undone, delete its Restore${annotated} to release the previous data`,
  }));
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
      : [{ ...volume, member: member.name, what: `the volume of ${member.name}` }];
  });

const hosts = ({ all, observed }: PlannerInput): readonly Disk[] => {
  const carried = new Map(all.map(({ member }) => [member.host, member.name]));
  return observed.hosts.flatMap(({ name, disk }) => {
    const member = carried.get(name);
    if (member === undefined || disk === undefined || disk.totalBytes <= 0) return [];
    const owner = observed.capabilities.schedulesMembers ? member : `host ${name}`;
    return [{ ...disk, member, what: `the disk of ${owner}` }];
  });
};
