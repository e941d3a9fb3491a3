/** The arguments, configuration and output of the pbm CLI. Secrets travel in the environment and in private files. */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { MIB, MINUTE, type Millis } from '../../../../base/units.ts';
import type { PbmBuild } from '../../../../install/pbm/installer.ts';
import { compareVersions } from '../../../../model/mongodb/series.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import { processEnvironment } from '../../../../system/environment.ts';

const CLI_TIMEOUT: Millis = 10 * MINUTE;

/** Returns standard output. The error message is not redacted yet. */
export function runPbm(
  build: PbmBuild,
  args: readonly string[],
  environment: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<string> {
  const options = { env: processEnvironment(environment), timeout: CLI_TIMEOUT, maxBuffer: 16 * MIB, signal };
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    execFile(join(build.directory, 'pbm'), [...args, '--out=json'], options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`pbm ${args[0]}: ${errorText(stdout, stderr) || error.signal || error.code}`));
    }).stdin?.end();
  });
}

/** Connection errors are JSON on stdout; other errors are text on stderr. */
export function errorText(stdout: string, stderr: string): string {
  try {
    return JSON.parse(stdout).Error.trim();
  } catch {
    return (/^Error: (.*?)(?:\nUsage:|$(?!.))/ms.exec(stderr)?.[1] ?? stderr).trim();
  }
}

/** UTC, without the trailing Z that PBM rejects. */
export const pbmTime = (time: Millis): string => new Date(time).toISOString().slice(0, 19);

const option = (name: string, value: string | undefined): readonly string[] =>
  value ? [`--${name}=${value}`] : [];

export type TransferJob = Extract<BackupJob, { kind: 'backup' | 'restore' }> & {
  /** Keeps the order of capped collections, at the cost of speed. */
  readonly orderedInserts?: boolean;
};

export function transferArguments(job: TransferJob, version: string): readonly string[] {
  if (job.kind === 'backup')
    return [
      'backup',
      `--type=${job.type}`,
      ...option('profile', job.profile),
      ...option('compression', job.compression),
    ];
  const remap = Object.entries(job.remap ?? {}).filter(([target, source]) => target !== source);
  return [
    'restore',
    ...(job.time === undefined
      ? [job.backup]
      : [`--base-snapshot=${job.backup}`, `--time=${pbmTime(job.time)}`]),
    ...option('ns', job.namespaces?.join(',')),
    ...option('replset-remapping', remap.map((pair) => pair.join('=')).join(',')),
    ...(job.orderedInserts ? ['--num-insertion-workers-per-collection=1'] : []),
    // Required from 2.14 and an unknown flag before.
    ...(compareVersions(version, '2.14.0') >= 0 ? ['--yes'] : []),
  ];
}
