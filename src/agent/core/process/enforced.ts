/** Which settings are in effect on a running member. */
import type { MemberFacts } from '../../../protocol/facts.ts';
import { readText } from '../../../system/files.ts';
import { readKernelFile } from '../../../system/procfs.ts';
import type { LaunchSpec } from './launch.ts';

/** Reads the file that the process was started with, because an adopted process may predate this agent. */
export function readEnforced(
  configFile: string,
  resourceLimits: boolean,
): NonNullable<MemberFacts['enforced']> {
  const config = readText(configFile) ?? '';
  return {
    authenticationModes: /^ {2}authenticationMechanisms: /m.test(config),
    ...(/^ {4}allowConnectionsWithoutCertificates: false$/m.test(config) ? { clientCertificates: true } : {}),
    resourceLimits,
  };
}

/** Whether the process's cgroup has the limits. systemd silently ignores those whose controller it lacks. */
export function hasLimits(
  pid: number,
  { memoryBytes, cpus }: LaunchSpec['limits'],
  read: typeof readKernelFile = readKernelFile,
): boolean {
  const groups = [...(read(`/proc/${pid}/cgroup`) ?? '').matchAll(/^\d+:([^:]*):(.*)$/gm)];
  // cgroup v2 is the entry without a controller.
  const value = (controller: string, file: string): string | null => {
    const group = groups.find(([, names]) => names?.split(',').includes(controller));
    return group ? read(`/sys/fs/cgroup${controller && `/${controller}`}${group[2]}/${file}`) : null;
  };
  const memory = Number(value('', 'memory.max') ?? value('memory', 'memory.limit_in_bytes'));
  const [quota, period] = value('', 'cpu.max')?.split(' ') ?? [
    value('cpu', 'cpu.cfs_quota_us'),
    value('cpu', 'cpu.cfs_period_us'),
  ];
  const share = Number(quota) / Number(period);
  return (
    (memoryBytes === null || (memory > 0 && memory <= memoryBytes)) &&
    // The quota is rounded to a percentage.
    (cpus === null || (share > 0 && share <= cpus + 0.01))
  );
}
