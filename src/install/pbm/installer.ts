/** Finds or installs Percona Backup for MongoDB. */
import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { BelayError } from '../../base/error.ts';
import { HOUR, MINUTE, SECOND } from '../../base/units.ts';
import { pbmSupports, pbmVersionFor } from '../../model/mongodb/pbm/support.ts';
import { compareVersions, DEFAULT_SERIES, OLDEST_PBM, SERIES } from '../../model/mongodb/series.ts';
import { processEnvironment } from '../../system/environment.ts';
import { installArchive, readChecksums } from '../archive.ts';
import { isWritable } from '../cache.ts';
import { goSource } from '../go.ts';
import { Installer } from '../installer.ts';
import { cacheDirectory, chooseSources, type InstallFlags } from '../settings.ts';
import type { InstallJob, Software, Source } from '../source.ts';

/** PBM's 2.x tags are not valid Go module versions, so commits are pinned. */
const goPackages = (commit: string): readonly string[] =>
  ['pbm', 'pbm-agent'].map((name) => `github.com/percona/percona-backup-mongodb/cmd/${name}@${commit}`);
const GO_BUILDS = new Map([
  ['2.11.0', goPackages('v1.8.1-0.20250925114718-2f499a6a31c8')],
  // For MongoDB 6.0.
  ['2.9.1', goPackages('v1.8.1-0.20250429102026-063dab6cc946')],
]);
/** An unreachable source must not hold up a pbm-agent that has a build to run. */
const UPGRADE_PROBE_WAIT = 5 * SECOND;

export interface PbmBuild {
  /** Contains `pbm` and `pbm-agent`. */
  readonly directory: string;
  readonly version: string;
}

export const PBM: Software = {
  name: 'PBM',
  supports: (version) => /^2\.\d+\.\d+$/.test(version) && compareVersions(version, OLDEST_PBM) >= 0,
  verify: async (directory, version) => {
    const build = await inspect(directory);
    if (build.version !== version) throw new Error(`pbm has version ${build.version}, not ${version}`);
  },
};

/** The vendor's archive has the executables at its top level. */
async function inspect(root: string): Promise<PbmBuild> {
  const directory = [resolve(root, 'bin'), resolve(root)].find((path) =>
    ['pbm', 'pbm-agent'].every((name) => existsSync(join(path, name))),
  );
  if (directory === undefined) throw new Error('pbm or pbm-agent is missing');
  const options = { timeout: MINUTE, env: processEnvironment({}) };
  const { stdout } = await promisify(execFile)(join(directory, 'pbm'), ['version', '-o', 'json'], options);
  return { directory, version: String(JSON.parse(stdout).Version) };
}

export function pbmVendorSource(
  site = 'https://downloads.percona.com/downloads',
  pinned: readonly string[] = [...new Set(SERIES.map(({ name }) => pbmVersionFor(name)))],
): Source {
  const locate = async (version: string, signal: AbortSignal): Promise<readonly [URL, string]> => {
    const release = `percona-backup-mongodb-${version}`;
    const arch = process.arch === 'arm64' ? 'aarch64' : 'x86_64';
    const url = `${site}/percona-backup-mongodb/${release}/binary/tarball/${release}-${arch}.tar.gz`;
    const [{ sha256 }] = await readChecksums(new URL(`${url}.sha256sum`), signal);
    return [new URL(url), sha256];
  };
  return {
    name: 'vendor',
    maxAge: 6 * HOUR,
    versions: async (signal) => {
      const results = await Promise.allSettled(pinned.map((version) => locate(version, signal)));
      if (results.every((result) => result.status === 'rejected')) throw results[0]?.reason;
      return pinned.filter((_, index) => results[index]?.status === 'fulfilled');
    },
    install: async (job) => installArchive(...(await locate(job.version, job.signal)), job),
  };
}

const versionOf = (file: string): string | undefined =>
  /^percona-backup-mongodb-(\d+\.\d+\.\d+)(?:-(?:x86_64|aarch64).*)?\.(?:tgz|tar|tar\.gz)$/.exec(file)?.[1];

/** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
export function pbmInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const shared = env['BELAY_INSTALL_DIR'];
  const cache = resolve(env['BELAY_PBM_DIR'] || join(shared || cacheDirectory(env), 'pbm'));
  const directories = [...new Set([cache, ...(dataDir === undefined ? [] : [resolve(dataDir, 'pbm')])])];
  const sources = chooseSources(flags, env, versionOf, {
    conda: [],
    vendor: [pbmVendorSource()],
    go: [goSource(GO_BUILDS, env, join(directories.find(isWritable) ?? cache, '.go'))],
  });
  return new Installer(PBM, directories, sources);
}

/** Releases that support the MongoDB version come first, and among them the newest. */
const bestFirst = (versions: readonly string[], mongodb: string): readonly string[] =>
  versions
    .filter(PBM.supports)
    .sort(
      (a, b) => Number(pbmSupports(b, mongodb)) - Number(pbmSupports(a, mongodb)) || compareVersions(b, a),
    );

async function firstBuild(roots: readonly string[]): Promise<PbmBuild | null> {
  for (const root of roots.filter(Boolean)) {
    const build = await inspect(root).catch(() => null);
    if (build !== null && PBM.supports(build.version)) return build;
  }
  return null;
}

/** Looks in `searchPath`, which is a list like PATH, then for the best build in the cache. */
export function findPbm(
  { directories }: Installer,
  searchPath: string,
  mongodb: string = DEFAULT_SERIES,
): Promise<PbmBuild | null> {
  const versions = bestFirst(
    directories.flatMap((cwd) => globSync('*', { cwd })),
    mongodb,
  );
  const cached = versions.flatMap((version) => directories.map((directory) => join(directory, version)));
  return firstBuild([...searchPath.split(delimiter), ...cached]);
}

/**
 * The build for a member. One in `searchPath` is the administrator's choice, unless only a cached one supports the MongoDB
 * version. A cached one gives way to a better release as soon as a source offers it, so that a fallback does not become permanent.
 */
export async function obtainPbm(
  installer: Installer,
  searchPath: string,
  mongodb: string,
  progress: InstallJob['progress'],
): Promise<PbmBuild> {
  const chosen = await firstBuild(searchPath.split(delimiter));
  if (chosen !== null && pbmSupports(chosen.version, mongodb)) return chosen;
  const cached = await findPbm(installer, '', mongodb);
  if (chosen !== null) return cached !== null && pbmSupports(cached.version, mongodb) ? cached : chosen;
  if (cached === null) return installPbm(installer, progress, mongodb);
  const beats = (others: readonly string[]): boolean =>
    bestFirst([cached.version, ...others], mongodb)[0] === cached.version;
  if (beats([pbmVersionFor(mongodb)])) return cached;
  const offered = await Promise.race([installer.firstOffer(), sleep(UPGRADE_PROBE_WAIT, [], { ref: false })]);
  return beats(offered) ? cached : installPbm(installer, progress, mongodb).catch(() => cached);
}

/** Installs the best version of the first source that offers one. Without an offer, returns a cached build. */
export async function installPbm(
  installer: Installer,
  progress: InstallJob['progress'],
  mongodb: string = DEFAULT_SERIES,
): Promise<PbmBuild> {
  const [version] = bestFirst(await installer.firstOffer(), mongodb);
  const build =
    version === undefined
      ? await findPbm(installer, '', mongodb)
      : await inspect(await installer.install(version, progress));
  if (build !== null) return build;
  throw new BelayError('InstallFailed', ['no source offers PBM', ...installer.problems].join('; '), {
    fix: `put pbm and pbm-agent ${OLDEST_PBM} or later on PATH, or run belay install pbm --archive FILE`,
  });
}
