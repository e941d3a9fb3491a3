/** The flags and environment variables that all installers share. */
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { attempt } from '../base/attempt.ts';
import { usage } from '../base/error.ts';
import { isWritable } from './cache.ts';
import { archiveSource, mirrorSource } from './mirror.ts';
import type { Source } from './source.ts';

export interface InstallFlags {
  readonly installSources?: string;
  readonly installMirror?: string;
  /** Replaces all other sources. */
  readonly archive?: string;
}

export const cacheDirectory = (env: NodeJS.ProcessEnv): string =>
  join(env['XDG_CACHE_HOME'] || join(env['HOME'] || home(), '.cache'), 'belay');

/** A container may run as a user without a passwd entry. */
const home = (): string => attempt(() => userInfo().homedir, '/nonexistent');

/** The directories of a program's builds: the cache, which `variable` can name, and one below `dataDir` in case that is not writable. */
export function directoriesFor(
  name: string,
  variable: string,
  env: NodeJS.ProcessEnv,
  dataDir?: string,
): { readonly directories: readonly string[]; readonly writable: string } {
  const cache = resolve(env[variable] || join(env['BELAY_INSTALL_DIR'] || cacheDirectory(env), name));
  const directories = [...new Set([cache, ...(dataDir === undefined ? [] : [resolve(dataDir, name)])])];
  return { directories, writable: directories.find(isWritable) ?? cache };
}

/** The default, except for the MongoDB of agents and of `belay install`. */
const CONDA_FIRST = 'mirror,conda,vendor,go,npm';

export const configuredSources = (flags: InstallFlags, env: NodeJS.ProcessEnv): string | undefined =>
  flags.installSources ?? (env['BELAY_INSTALL_SOURCES'] || undefined);

/** The configured sources, in order. Throws `Usage` for invalid settings. */
export function chooseSources(
  flags: InstallFlags,
  env: NodeJS.ProcessEnv,
  versionOf: (file: string) => string | undefined,
  named: Partial<Record<'conda' | 'vendor' | 'go' | 'npm', readonly Source[]>>,
): readonly Source[] {
  if (flags.archive !== undefined) return [archiveSource(flags.archive, versionOf)];
  const list = (configuredSources(flags, env) ?? CONDA_FIRST).trim();
  if (list === 'none') return [];
  const mirror = flags.installMirror ?? env['BELAY_INSTALL_MIRROR'];
  if (list === 'mirror' && !mirror)
    throw usage(
      'the only install source is a mirror, but none is configured',
      'set --install-mirror or BELAY_INSTALL_MIRROR',
    );
  return [...new Set(list.split(',').map((name) => name.trim()))].flatMap((name) => {
    if (name === 'mirror') return mirror ? mirrorSource(mirror, versionOf) : [];
    if (name === 'conda' || name === 'vendor' || name === 'go' || name === 'npm') return named[name] ?? [];
    throw usage(
      `"${name}" is not an install source`,
      'set --install-sources or BELAY_INSTALL_SOURCES to a comma-separated list of mirror, conda, vendor, go and npm, or to none',
    );
  });
}

export const preferConda = (flags: InstallFlags, env: NodeJS.ProcessEnv): InstallFlags => ({
  ...flags,
  installSources: configuredSources(flags, env) ?? CONDA_FIRST,
});
