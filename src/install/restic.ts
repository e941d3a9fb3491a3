/** Finds or installs restic, which stores snapshots. */
import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { BelayError } from '../base/error.ts';
import { HOUR, MINUTE } from '../base/units.ts';
import { compareVersions } from '../model/mongodb/series.ts';
import { processEnvironment } from '../system/environment.ts';
import { isWritable } from './cache.ts';
import { condaSource } from './conda.ts';
import { goSource } from './go.ts';
import { Installer } from './installer.ts';
import { mirrorSource } from './mirror.ts';
import { cacheDirectory, chooseSources, type InstallFlags } from './settings.ts';
import type { InstallJob, Software, Source } from './source.ts';

const PINNED = '0.18.1';
/** The first release that reports every error as JSON. */
const OLDEST = '0.18.0';

export interface ResticBuild {
  readonly executable: string;
  readonly version: string;
}

export const RESTIC: Software = {
  name: 'restic',
  supports: (version) => /^\d+\.\d+\.\d+$/.test(version) && compareVersions(version, OLDEST) >= 0,
  verify: async (directory, version) => {
    const build = await inspect(directory);
    if (build.version !== version) throw new Error(`restic has version ${build.version}, not ${version}`);
  },
};

async function inspect(root: string): Promise<ResticBuild> {
  const executable = [resolve(root, 'bin', 'restic'), resolve(root, 'restic')].find(existsSync);
  if (executable === undefined) throw new Error('restic is missing');
  const options = { timeout: MINUTE, env: processEnvironment({}) };
  const { stdout } = await promisify(execFile)(executable, ['version'], options);
  return { executable, version: /^restic (\S+)/.exec(stdout)?.[1] ?? 'unknown' };
}

const FILE_NAME = new RegExp(
  `^restic_([\\d.]+)_linux_${process.arch === 'arm64' ? 'arm64' : 'amd64'}\\.bz2$`,
);
const versionOf = (file: string): string | undefined => FILE_NAME.exec(file)?.[1];

/** A release has the layout of a mirror. */
export const resticVendorSource = (site = 'https://github.com/restic/restic/releases/download'): Source => ({
  ...mirrorSource(`${site}/v${PINNED}`, versionOf),
  name: 'vendor',
  maxAge: 6 * HOUR,
});

/** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
export function resticInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const cache = resolve(
    env['BELAY_RESTIC_DIR'] || join(env['BELAY_INSTALL_DIR'] || cacheDirectory(env), 'restic'),
  );
  const directories = [...new Set([cache, ...(dataDir === undefined ? [] : [resolve(dataDir, 'restic')])])];
  const directory = directories.find(isWritable) ?? cache;
  const sources = chooseSources(flags, env, versionOf, {
    conda: [condaSource('restic', env, join(directory, '.conda'))],
    vendor: [resticVendorSource()],
    go: [
      goSource(
        new Map([[PINNED, [`github.com/restic/restic/cmd/restic@v${PINNED}`]]]),
        env,
        join(directory, '.go'),
      ),
    ],
  });
  return new Installer(RESTIC, directories, sources);
}

/** The pinned release comes first, because it is the tested one, and then the newest. */
const bestFirst = (versions: readonly string[]): readonly string[] =>
  versions
    .filter(RESTIC.supports)
    .sort((a, b) => Number(b === PINNED) - Number(a === PINNED) || compareVersions(b, a));

/** Looks in `searchPath`, which is a list like PATH, and then in the cache. */
async function findRestic({ directories }: Installer, searchPath: string): Promise<ResticBuild | null> {
  const cached = bestFirst(directories.flatMap((cwd) => globSync('*', { cwd }))).flatMap((version) =>
    directories.map((directory) => join(directory, version)),
  );
  for (const root of [...searchPath.split(delimiter).filter(Boolean), ...cached]) {
    const build = await inspect(root).catch(() => null);
    if (build !== null && RESTIC.supports(build.version)) return build;
  }
  return null;
}

export const obtainRestic = async (
  installer: Installer,
  searchPath: string,
  progress: InstallJob['progress'] = () => {},
): Promise<ResticBuild> => (await findRestic(installer, searchPath)) ?? installRestic(installer, progress);

/** Installs the best version of the first source that offers one. Without an offer, returns a cached build. */
export async function installRestic(
  installer: Installer,
  progress: InstallJob['progress'],
): Promise<ResticBuild> {
  const [version] = bestFirst(await installer.firstOffer());
  const build =
    version === undefined
      ? await findRestic(installer, '')
      : await inspect(await installer.install(version, progress));
  if (build !== null) return build;
  throw new BelayError('InstallFailed', ['no source offers restic', ...installer.problems].join('; '), {
    fix: `put restic ${OLDEST} or later on PATH, or run belay install restic --archive FILE`,
  });
}
