/**
 * The installation directory. A build is written below `.builds/` and published by creating the symbolic link `VERSION`,
 * which is atomic and has one winner. Builds are not renamed because a conda environment contains its own path.
 */
import { execFile } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, readlink, rm, stat, symlink } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { hasCode } from '../base/error.ts';
import { HOUR, MINUTE } from '../base/units.ts';
import { takeLock } from '../system/lock.ts';
import { retry } from '../system/retry.ts';
import { foreignProcessorOf } from './processor.ts';
import type { InstallJob } from './source.ts';

const BUILDS = '.builds';
/** Longer than any installation may run. */
const ABANDONED_AFTER = 24 * HOUR;

/** Whether this user can write to the directory, or create it. */
export function isWritable(directory: string): boolean {
  try {
    accessSync(`${directory}/`, constants.W_OK);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' && isWritable(dirname(directory));
  }
}

/** Whether a build for this host's processor is at the path. `addBuild` replaces one for another processor. */
export const hasBuild = (path: string): boolean => existsSync(path) && foreignProcessorOf(path) === undefined;

/** Waits for other processes that install this version, so that it is downloaded once. Returns the release function. */
export async function lockVersion(directory: string, job: Omit<InstallJob, 'target'>): Promise<() => void> {
  await mkdir(join(directory, BUILDS), { recursive: true });
  const policy = {
    limit: ABANDONED_AFTER,
    pause: 250,
    isTemporary: (error: unknown) => hasCode(error, 'AlreadyRunning'),
    onRetry: () => job.progress('waiting for another process that is installing it'),
    signal: job.signal,
  };
  return retry(policy, async () => takeLock(join(directory, `.${job.version}.lock`)));
}

/** Publishes the build that `create` writes. A failure leaves nothing behind. */
export async function addBuild(
  directory: string,
  version: string,
  create: (target: string) => Promise<void>,
): Promise<void> {
  await mkdir(join(directory, BUILDS), { recursive: true });
  await removeAbandoned(directory);
  const link = join(directory, version);
  const build = await mkdtemp(join(directory, BUILDS, `${version}_`));
  const target = join(build, 'root');
  try {
    await create(target);
    await chmod(build, 0o755);
    // The files must reach the disk before the link does.
    await new Promise((resolve) => execFile('sync', ['-f', build], { timeout: MINUTE }, resolve));
    // A link whose build was deleted, or is for another processor.
    if (!hasBuild(link)) await rm(link, { force: true });
    await symlink(relative(directory, target), link);
  } catch (error) {
    await rm(build, { recursive: true, force: true, maxRetries: 3 });
    if (!hasBuild(link)) throw error;
  }
}

/** Removes old builds without a link: their installer was killed, or their version was uninstalled. */
async function removeAbandoned(directory: string): Promise<void> {
  for (const name of await readdir(join(directory, BUILDS))) {
    const build = join(directory, BUILDS, name);
    const linked = await readlink(join(directory, name.split('_')[0] ?? name)).catch(() => '');
    const info = await stat(build).catch(() => null);
    if (info === null || linked.includes(name) || Date.now() - info.mtimeMs < ABANDONED_AFTER) continue;
    // Another user's leftovers must not prevent this installation.
    await rm(build, { recursive: true, force: true }).catch(() => undefined);
  }
}
