/** Finds what would start a process again after it has ended, or after a reboot. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { SECOND } from '../../../base/units.ts';
import type { ServiceManager, StandaloneGoal } from '../../../protocol/standalone.ts';
import { parentOf, readKernelFile } from '../../../system/procfs.ts';

type Unit = NonNullable<StandaloneGoal['systemd']>;

const SUPERVISORS = /^(supervisord|runsv|s6-supervise|supervise|monit|PM2)/;

/** The service of a process, from the content of /proc/PID/cgroup. */
export function unitIn(cgroups: string): Unit | null {
  const [, slices = '', unit] = /^\d+:(?:name=systemd)?:(.*)\/([\w@:.\\-]+\.service)$/m.exec(cgroups) ?? [];
  return unit === undefined ? null : { unit, isUserUnit: /\/user@\d+\.service/.test(slices) };
}

/** Empty if systemd does not answer. */
async function propertyOf({ unit, isUserUnit }: Unit, name: string): Promise<string> {
  const args = [...(isUserUnit ? ['--user'] : []), 'show', '--value', `--property=${name}`, '--', unit];
  return promisify(execFile)('systemctl', args, { timeout: 5 * SECOND }).then(
    ({ stdout }) => stdout.trim(),
    () => '',
  );
}

export const startsAtBoot = async (unit: Unit): Promise<boolean> =>
  (await propertyOf(unit, 'UnitFileState')) === 'enabled';

/** A process that was started from cron or over SSH is in their service, which must not be disabled. */
export async function managerOf(pid: number): Promise<ServiceManager | null> {
  const parent = parentOf(pid);
  const name = readKernelFile(`/proc/${parent}/comm`)?.trim() ?? '';
  if (SUPERVISORS.test(name)) return { kind: 'other', name };
  const unit = unitIn(readKernelFile(`/proc/${pid}/cgroup`) ?? '');
  if (unit === null) return null;
  const isItsOwn = /mongo/i.test(unit.unit) || Number(await propertyOf(unit, 'MainPID')) === pid;
  return isItsOwn ? { kind: 'systemd', ...unit } : null;
}
