/** Compares this host with the production notes of the MongoDB manual. A setting that cannot be read is not reported. */

import { statfsSync } from 'node:fs';
import { attempt } from '../../../base/attempt.ts';
import type { HostFacts, HostWarning } from '../../../protocol/facts.ts';
import { parseMounts } from '../../../system/mounts.ts';
import { readKernelFile } from '../../../system/procfs.ts';
import type { StartupWarning } from '../database/startupWarnings.ts';

const XFS = 0x58465342;
const LIMIT = 64_000;

/** `logId` is that of mongod's startup warning about the same setting. */
type Deviation = HostWarning & { readonly logId?: number | undefined };
type Read = typeof readKernelFile;

const SYSCTLS = [
  {
    name: 'vm.max_map_count',
    min: 2 * LIMIT,
    set: 262_144,
    effect: 'limits the number of connections',
    logId: 5_123_300,
  },
  { name: 'vm.swappiness', max: 1, set: 1, effect: 'lets the kernel swap out the cache', logId: 8_386_700 },
  { name: 'vm.zone_reclaim_mode', max: 0, set: 0, effect: 'evicts cached files on NUMA machines' },
  {
    name: 'net.ipv4.tcp_keepalive_time',
    max: 300,
    set: 120,
    effect: 'lets load balancers drop idle connections',
  },
];

export const sysctlFile = (name: string): string => `/proc/sys/${name.replaceAll('.', '/')}`;

/** Keeps a value that is good already, such as a higher limit that another program needs. */
export const recommendedSysctls = (
  read: Read,
): readonly { readonly name: string; readonly value: number }[] =>
  SYSCTLS.flatMap(({ name, min = 0, max = Number.POSITIVE_INFINITY, set }) => {
    const text = read(sysctlFile(name));
    const value = Number(text);
    return text === null ? [] : { name, value: value >= min && value <= max ? value : set };
  });

const sysctls = (read: Read): readonly (Deviation & { readonly setting: string })[] =>
  SYSCTLS.flatMap(({ name, min = 0, max = Number.POSITIVE_INFINITY, set, effect, logId }) => {
    const value = Number(read(sysctlFile(name)) ?? set);
    if (value >= min && value <= max) return [];
    const setting = `${name}=${set}`;
    const fix = `set ${setting} in /etc/sysctl.d and run sysctl --system`;
    return { code: 'KernelSetting', message: `${name} is ${value}, which ${effect}`, fix, logId, setting };
  });

/** The types of file systems whose data is on other machines. */
const NETWORK_FILE_SYSTEM =
  /^(nfs4?|cifs|smb3|ceph|lustre|gpfs|beegfs|fuse\.(sshfs|rclone|s3fs|gcsfuse|glusterfs|ceph-fuse|juicefs))$/;

function startedBy(read: Read): string {
  if (read('/proc/self/cgroup')?.includes('/belay-agent.service')) return 'service';
  return ['/.dockerenv', '/run/.containerenv'].some((file) => read(file) !== null) ? 'container' : 'command';
}

/** What the production check needs to judge this host's storages, and to choose fixes that work here. */
export const productionFacts = (
  read: Read = readKernelFile,
): Pick<HostFacts, 'startedBy' | 'networkMounts' | 'wantedSysctls'> => ({
  startedBy: startedBy(read),
  networkMounts: parseMounts(read('/proc/self/mountinfo') ?? '')
    .filter(({ type }) => NETWORK_FILE_SYSTEM.test(type))
    .map(({ point }) => point),
  wantedSysctls: sysctls(read).map(({ setting }) => setting),
});

/** Below this limit, an ordinary application can crash a member. */
const DANGEROUS = 10_000;
/** The files or threads of an empty member. */
const BASE_USE = 100;

/** A collection and its index are two files, and a connection is a thread. */
function effectOf(name: string | undefined, limit: number): string {
  const [each, unit] = name === 'open files' ? [2, 'collections'] : [1, 'connections'];
  const capacity = `${Number((Math.max(0, limit - BASE_USE) / each).toPrecision(2))} ${unit}`;
  return limit < DANGEROUS
    ? `so a member can crash with fewer than ${capacity}`
    : `below the recommended ${LIMIT}; it allows up to about ${capacity}`;
}

/** Members inherit the agent's limits. */
const ulimits = (read: Read): readonly Deviation[] =>
  [...(read('/proc/self/limits') ?? '').matchAll(/^Max (open files|processes) +(\d+)/gm)]
    .filter(([, , value]) => Number(value) < LIMIT)
    .map(([, name, value]) => ({
      code: 'ProcessLimit',
      message: `the limit on ${name} is ${value}, ${effectOf(name, Number(value))}`,
      fix: `raise the agent's limit to ${LIMIT}, in its systemd unit or with ulimit -${name === 'open files' ? 'n' : 'u'} before it starts, and restart the members`,
      logId: name === 'open files' ? 22_184 : undefined,
    }));

function filesystem(directory: string): readonly Deviation[] {
  if (attempt(() => statfsSync(directory).type, XFS) === XFS) return [];
  return [
    {
      code: 'Filesystem',
      message: 'the volumes are not on XFS',
      fix: "use XFS for the agent's data directory",
      logId: 22_297,
    },
  ];
}

/** mongod's startup warning that it runs as root. */
const RUNS_AS_ROOT = 22_138;

/** `--tune-kernel` is refused on a host without the agent's service. */
function startupFix(logId: number, read: Read): string {
  if (logId === RUNS_AS_ROOT) return 'run the agent as an ordinary user who owns its data directory';
  return startedBy(read) === 'service'
    ? 'change the setting, for the kernel with sudo belay setup agent --tune-kernel'
    : 'change the setting on this machine';
}

/** The host's deviations, and the members' startup warnings about anything else. */
export function productionWarnings(
  volumes: string,
  startup: readonly StartupWarning[],
  read: Read = readKernelFile,
): readonly HostWarning[] {
  const deviations = [...sysctls(read), ...ulimits(read), ...filesystem(volumes)];
  const others = startup.filter(({ id }) => !deviations.some(({ logId }) => logId === id));
  return [
    ...deviations.map(({ code, message, fix }) => ({ code, message, fix })),
    ...[...new Map(others.map(({ message, id }) => [message, id]))].map(([message, id]) => ({
      code: 'StartupWarning',
      message,
      fix: `${startupFix(id, read)}; a member checks it again when it restarts`,
    })),
  ];
}
