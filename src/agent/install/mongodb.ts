/** The installer for MongoDB, configured from flags and the environment. */
import { execFile } from 'node:child_process';
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { BelayError } from '../../base/error.ts';
import { MINUTE } from '../../base/units.ts';
import { resolveVersion } from '../../model/index.ts';
import { PRODUCTS, VERSION_LINE } from '../executables.ts';
import { processEnvironment } from '../launch.ts';
import { isWritable } from './cache.ts';
import { condaSource } from './conda.ts';
import { Installer } from './installer.ts';
import { archiveSource, mirrorSource } from './mirror.ts';
import type { Software, Source } from './source.ts';
import { communitySource, perconaSource } from './vendor.ts';

export interface InstallFlags {
  readonly installSources?: string;
  readonly installMirror?: string;
  /** Replaces all other sources. */
  readonly archive?: string;
}

export const MONGODB: Software = {
  name: 'MongoDB',
  supports: (version) => resolveVersion(version).kind === 'exact',
  verify: async (directory, version) => {
    for (const product of PRODUCTS) {
      const options = { timeout: MINUTE, env: processEnvironment({}) };
      const { stdout } = await promisify(execFile)(
        join(directory, 'bin', product),
        ['--version'],
        options,
      ).catch((error) => {
        if (error.code === 'ENOENT') throw new Error(`bin/${product} is missing or built for another system`);
        const reason =
          error.signal === 'SIGILL'
            ? 'the processor lacks AVX or ARMv8.2-A'
            : error.stderr?.trim().slice(-300) || error.signal || error.code;
        throw new Error(`${product} does not run on this host: ${reason}`);
      });
      const actual = VERSION_LINE.exec(stdout)?.[1] ?? 'unknown';
      if (actual !== version) throw new Error(`${product} has version ${actual}, not ${version}`);
    }
  },
};

const versionOf = (file: string): string | undefined =>
  /^(?:percona-server-mongodb|mongodb(?:-linux-[\w-]+)?)-(\d+\.\d+\.\d+(?:-\d+)?)(?:-(?:x86_64|aarch64).*)?\.(?:tgz|tar|tar\.gz)$/.exec(
    file,
  )?.[1];

/** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
export function mongodbInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const cache = resolve(
    env['BELAY_INSTALL_DIR'] ||
      join(env['XDG_CACHE_HOME'] || join(env['HOME'] || home(), '.cache'), 'belay', 'mongodb'),
  );
  const directories = [...new Set([cache, ...(dataDir === undefined ? [] : [resolve(dataDir, 'mongodb')])])];
  return new Installer(MONGODB, directories, sourcesOf(flags, env, directories.find(isWritable) ?? cache));
}

function home(): string {
  try {
    return userInfo().homedir;
  } catch {
    // A container may run as a user without a passwd entry.
    return '/nonexistent';
  }
}

function sourcesOf(flags: InstallFlags, env: NodeJS.ProcessEnv, directory: string): readonly Source[] {
  if (flags.archive !== undefined) return [archiveSource(flags.archive, versionOf)];
  const list = (flags.installSources ?? (env['BELAY_INSTALL_SOURCES'] || 'mirror,conda,vendor')).trim();
  if (list === 'none') return [];
  const mirror = flags.installMirror ?? env['BELAY_INSTALL_MIRROR'];
  if (list === 'mirror' && !mirror)
    throw new BelayError('Usage', 'the only install source is a mirror, but none is configured', {
      retry: 'never',
      fix: 'set --install-mirror or BELAY_INSTALL_MIRROR',
    });
  return [...new Set(list.split(',').map((name) => name.trim()))].flatMap((name) => {
    if (name === 'mirror') return mirror ? mirrorSource(mirror, versionOf) : [];
    if (name === 'conda') return condaSource('mongodb', env, join(directory, '.conda'));
    if (name === 'vendor')
      return [perconaSource(), communitySource({ cachePath: join(directory, '.releases.json.gz') })];
    throw new BelayError('Usage', `"${name}" is not an install source`, {
      retry: 'never',
      fix: 'set --install-sources or BELAY_INSTALL_SOURCES to a comma-separated list of mirror, conda and vendor, or to none',
    });
  });
}
