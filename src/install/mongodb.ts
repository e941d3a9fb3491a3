/** The installer for MongoDB, configured from flags and the environment. */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MINUTE } from '../base/units.ts';
import { resolveVersion } from '../model/index.ts';
import { BUNDLED_ICU, condaIcu, UNKNOWN_ICU } from '../model/mongodb/collation.ts';
import { processEnvironment } from '../system/environment.ts';
import { condaSource } from './conda.ts';
import { type ArchiveTargets, archiveTargets } from './distributions.ts';
import { Installer } from './installer.ts';
import { PRODUCTS, VERSION_LINE } from './products.ts';
import { chooseSources, configuredSources, directoriesFor, type InstallFlags } from './settings.ts';
import { type Software, type Source, UnusableBuild } from './source.ts';
import { communitySource, perconaSource } from './vendor.ts';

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
        if (error.killed) throw new Error(`${product} --version timed out`);
        if (error.code === 'ENOENT')
          throw new UnusableBuild(`bin/${product} is missing or built for another system`);
        const reason =
          error.signal === 'SIGILL'
            ? 'the processor lacks AVX or ARMv8.2-A'
            : error.stderr?.trim().slice(-300) || error.signal || error.code;
        throw new UnusableBuild(`${product} does not run on this host: ${reason}`);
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

/** conda-forge has debug builds, and builds with another ICU. */
const RELEASES_FIRST = 'mirror,vendor,conda';

const moveLast = (sources: readonly Source[], isLast: (name: string) => boolean): readonly Source[] =>
  sources.toSorted((a, b) => Number(isLast(a.name)) - Number(isLast(b.name)));

/** Data of an unknown build gets the order of earlier releases, under which it was probably written. */
export function orderForData(
  sources: readonly Source[],
  version: string,
  icu: number,
  isDefault: boolean,
): readonly Source[] {
  if (condaIcu(version) === BUNDLED_ICU) return sources;
  if (icu === UNKNOWN_ICU) return moveLast(sources, (name) => isDefault && name.startsWith('vendor'));
  return moveLast(sources, (name) => (name === 'conda') === (icu === BUNDLED_ICU));
}

/** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
export function mongodbInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const { directories, writable: directory } = directoriesFor('mongodb', 'BELAY_INSTALL_DIR', env, dataDir);
  const targets = (): ArchiveTargets => archiveTargets(env['BELAY_INSTALL_OS']);
  const configured = configuredSources(flags, env);
  const sources = chooseSources({ ...flags, installSources: configured ?? RELEASES_FIRST }, env, versionOf, {
    conda: [condaSource('mongodb', env, join(directory, '.conda'))],
    vendor: [perconaSource(() => targets().percona), communitySource(() => targets().community)],
  });
  return new Installer(
    { ...MONGODB, order: (...args) => orderForData(...args, configured === undefined) },
    directories,
    sources,
  );
}
