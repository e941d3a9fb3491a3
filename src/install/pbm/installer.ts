/** Finds or installs Percona Backup for MongoDB. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { HOUR, MINUTE, SECOND } from '../../base/units.ts';
import { pbmSupports, pbmVersionFor } from '../../model/mongodb/pbm/support.ts';
import { compareVersions, DEFAULT_SERIES, OLDEST_PBM, SERIES } from '../../model/mongodb/series.ts';
import { processEnvironment } from '../../system/environment.ts';
import { installArchive, published, readChecksums } from '../archive.ts';
import { goSource } from '../go.ts';
import { Installer } from '../installer.ts';
import { OWN_PROCESSOR } from '../processor.ts';
import { chooseSources, directoriesFor, type InstallFlags } from '../settings.ts';
import type { InstallJob, Software, Source } from '../source.ts';
import { findBuild, installBest, type Program } from '../tool.ts';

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

/** Releases that support the MongoDB version come first, and among them the newest. */
const pbmFor = (mongodb: string = DEFAULT_SERIES): Program<PbmBuild> => ({
  ...PBM,
  inspect,
  fix: `put pbm and pbm-agent ${OLDEST_PBM} or later on PATH, or run belay install pbm --archive FILE`,
  bestFirst: (versions) =>
    versions
      .filter(PBM.supports)
      .sort(
        (a, b) => Number(pbmSupports(b, mongodb)) - Number(pbmSupports(a, mongodb)) || compareVersions(b, a),
      ),
});

export function pbmVendorSource(
  site = 'https://downloads.percona.com/downloads',
  pinned: readonly string[] = [...new Set(SERIES.map(({ name }) => pbmVersionFor(name)))],
): Source {
  const locate = async (version: string, signal: AbortSignal): Promise<readonly [URL, string]> => {
    const release = `percona-backup-mongodb-${version}`;
    const url = `${site}/percona-backup-mongodb/${release}/binary/tarball/${release}-${OWN_PROCESSOR.kernel}.tar.gz`;
    const [{ sha256 }] = await readChecksums(new URL(`${url}.sha256sum`), signal);
    return [new URL(url), sha256];
  };
  return {
    name: 'vendor',
    maxAge: 6 * HOUR,
    versions: (signal) => published(pinned, (version) => locate(version, signal)),
    install: async (job) => installArchive(...(await locate(job.version, job.signal)), job),
  };
}

const versionOf = (file: string): string | undefined =>
  /^percona-backup-mongodb-(\d+\.\d+\.\d+)(?:-(?:x86_64|aarch64).*)?\.(?:tgz|tar|tar\.gz)$/.exec(file)?.[1];

/** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
export function pbmInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const { directories, writable } = directoriesFor('pbm', 'BELAY_PBM_DIR', env, dataDir);
  const sources = chooseSources(flags, env, versionOf, {
    vendor: [pbmVendorSource()],
    go: [goSource(GO_BUILDS, env, join(writable, '.go'))],
  });
  return new Installer(PBM, directories, sources);
}

export const findPbm = (
  { directories }: Installer,
  searchPath: string,
  mongodb?: string,
): Promise<PbmBuild | null> => findBuild(pbmFor(mongodb), directories, searchPath);

export const installPbm = (
  installer: Installer,
  progress: InstallJob['progress'],
  mongodb?: string,
): Promise<PbmBuild> => installBest(pbmFor(mongodb), installer, progress);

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
  const chosen = await findBuild(pbmFor(mongodb), [], searchPath);
  if (chosen !== null && pbmSupports(chosen.version, mongodb)) return chosen;
  const cached = await findPbm(installer, '', mongodb);
  if (chosen !== null) return cached !== null && pbmSupports(cached.version, mongodb) ? cached : chosen;
  if (cached === null) return installPbm(installer, progress, mongodb);
  const beats = (others: readonly string[]): boolean =>
    pbmFor(mongodb).bestFirst([cached.version, ...others])[0] === cached.version;
  if (beats([pbmVersionFor(mongodb)])) return cached;
  const offered = await Promise.race([installer.firstOffer(), sleep(UPGRADE_PROBE_WAIT, [], { ref: false })]);
  return beats(offered) ? cached : installPbm(installer, progress, mongodb).catch(() => cached);
}
