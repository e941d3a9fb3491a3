/** Finds or installs Percona Backup for MongoDB. */
import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { BelayError } from '../../base/error.ts';
import { HOUR, MINUTE } from '../../base/units.ts';
import { compareVersions, PBM_VERSION } from '../../model/catalog.ts';
import { processEnvironment } from '../process/launch.ts';
import { installArchive, readChecksums } from './archive.ts';
import { isWritable } from './cache.ts';
import { goSource } from './go.ts';
import { Installer } from './installer.ts';
import { cacheDirectory, chooseSources, type InstallFlags } from './settings.ts';
import type { InstallJob, Software, Source } from './source.ts';

/** PBM's 2.x tags are not valid Go module versions, so a commit is pinned. */
const GO_PACKAGES = ['pbm', 'pbm-agent'].map(
  (name) => `github.com/percona/percona-backup-mongodb/cmd/${name}@v1.8.1-0.20250429102026-063dab6cc946`,
);
const GO_VERSION = '2.9.1';

export interface PbmBuild {
  /** Contains `pbm` and `pbm-agent`. */
  readonly directory: string;
  readonly version: string;
}

export const PBM: Software = {
  name: 'PBM',
  supports: (version) => /^2\.\d+\.\d+$/.test(version) && compareVersions(version, GO_VERSION) >= 0,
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
  pinned: string = PBM_VERSION,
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
    versions: (signal) => locate(pinned, signal).then(() => [pinned]),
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
    go: [goSource(GO_VERSION, GO_PACKAGES, env, join(directories.find(isWritable) ?? cache, '.go'))],
  });
  return new Installer(PBM, directories, sources);
}

const newestFirst = (versions: readonly string[]): readonly string[] =>
  versions.filter(PBM.supports).sort((a, b) => compareVersions(b, a));

/** Looks in `searchPath`, which is a list like PATH, then for the newest build in the cache. */
export async function findPbm(installer: Installer, searchPath: string): Promise<PbmBuild | null> {
  const cached = installer.directories.flatMap((cwd) =>
    newestFirst(globSync('*', { cwd })).map((name) => join(cwd, name)),
  );
  for (const root of [...searchPath.split(delimiter).filter(Boolean), ...cached]) {
    const build = await inspect(root).catch(() => null);
    if (build !== null && PBM.supports(build.version)) return build;
  }
  return null;
}

/** Installs the newest version of the first source that offers one. Without an offer, returns a cached build. */
export async function installPbm(installer: Installer, progress: InstallJob['progress']): Promise<PbmBuild> {
  const [version] = newestFirst(await installer.firstOffer());
  const build =
    version === undefined
      ? await findPbm(installer, '')
      : await inspect(await installer.install(version, progress));
  if (build !== null) return build;
  throw new BelayError('InstallFailed', ['no source offers PBM', ...installer.problems].join('; '), {
    fix: `put pbm and pbm-agent ${GO_VERSION} or later on PATH, or run belay install pbm --archive FILE`,
  });
}
