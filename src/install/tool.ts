/** Finds or installs the programs that backups need. */
import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { BelayError } from '../base/error.ts';
import { HOUR, MINUTE } from '../base/units.ts';
import { compareVersions } from '../model/mongodb/series.ts';
import { processEnvironment } from '../system/environment.ts';
import { condaSource } from './conda.ts';
import { goSource } from './go.ts';
import { Installer } from './installer.ts';
import { mirrorSource } from './mirror.ts';
import { chooseSources, directoriesFor, type InstallFlags } from './settings.ts';
import type { InstallJob, Software, Source } from './source.ts';

/** A program of which Belay runs the best build that it finds. */
export interface Program<Build extends { readonly version: string }> extends Software {
  /** How to get it if no source offers it. */
  readonly fix: string;
  /** Throws unless the directory has a build. */
  inspect(root: string): Promise<Build>;
  /** The supported versions, in the order of preference. */
  bestFirst(versions: readonly string[]): readonly string[];
}

/** Whether `execFile` has ended the program at its time limit. */
const hasTimedOut = (error: unknown): boolean => (error as { killed?: boolean }).killed === true;

/**
 * Finds a build of a tool. It looks in `searchPath`, which is a list like PATH, then for the best build in these caches.
 * Throws if a build does not answer in time, because that host has the program and lacks memory, CPU time or a working disk.
 */
export async function findBuild<Build extends { readonly version: string }>(
  program: Program<Build>,
  directories: readonly string[],
  searchPath: string,
): Promise<Build | null> {
  const versions = program.bestFirst(directories.flatMap((cwd) => globSync('*', { cwd })));
  const cached = versions.flatMap((version) => directories.map((directory) => join(directory, version)));
  for (const root of [...searchPath.split(delimiter).filter(Boolean), ...cached]) {
    const build = await program.inspect(root).catch((error: unknown) => {
      if (!hasTimedOut(error)) return null;
      throw new BelayError('InstallFailed', `${program.name} in ${root} did not print its version in time`, {
        fix: 'check that the host or pod has free memory and CPU time, and that its disk responds',
      });
    });
    if (build !== null && program.supports(build.version)) return build;
  }
  return null;
}

/** Installs the best version of the first source that offers one. Without an offer, returns a cached build. */
export async function installBest<Build extends { readonly version: string }>(
  program: Program<Build>,
  installer: Installer,
  progress: InstallJob['progress'],
): Promise<Build> {
  const [version] = program.bestFirst(await installer.firstOffer());
  if (version !== undefined) return program.inspect(await installer.install(version, progress));
  const cached = await findBuild(program, installer.directories, '');
  if (cached !== null) return cached;
  const message = [`no source offers ${program.name}`, ...installer.problems].join('; ');
  throw new BelayError('InstallFailed', message, { fix: program.fix });
}

export interface ToolBuild {
  readonly executable: string;
  readonly version: string;
}

interface Definition {
  readonly name: string;
  /** The release that Belay prefers. */
  readonly pinned: string;
  /** The other releases that it accepts: all from the oldest on, or only these. */
  readonly others: { readonly oldest: string } | { readonly tested: readonly string[] };
  readonly cacheVariable: string;
  readonly releases: string;
  readonly goPackage: string;
  /** Each captures the version: in the name of a release's file, and in the output of `NAME version`. */
  readonly fileName: RegExp;
  readonly versionLine: RegExp;
}

/** A Go program that consists of one executable. */
export class Tool implements Program<ToolBuild> {
  readonly name: string;
  readonly fix: string;
  readonly #definition: Definition;

  constructor(definition: Definition) {
    const { name, pinned, others } = definition;
    const accepted =
      'oldest' in others
        ? `${others.oldest} or later`
        : `${[pinned, ...others.tested].join(' or ')}, and no other release,`;
    this.name = name;
    this.fix = `put ${name} ${accepted} on PATH, or run belay install ${name} --archive FILE`;
    this.#definition = definition;
  }

  readonly supports = (version: string): boolean => {
    const { pinned, others } = this.#definition;
    return 'oldest' in others
      ? /^\d+\.\d+\.\d+$/.test(version) && compareVersions(version, others.oldest) >= 0
      : version === pinned || others.tested.includes(version);
  };

  readonly verify = async (directory: string, version: string): Promise<void> => {
    const build = await this.inspect(directory);
    if (build.version !== version)
      throw new Error(`${this.name} has version ${build.version}, not ${version}`);
  };

  /** A release has the layout of a mirror. */
  vendorSource(site: string = this.#definition.releases): Source {
    return {
      ...mirrorSource(`${site}/v${this.#definition.pinned}`, this.#versionOf),
      name: 'vendor',
      maxAge: 6 * HOUR,
    };
  }

  /** When the cache is not writable, builds go below `dataDir`. Throws `Usage` for invalid settings. */
  readonly installer = (flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer => {
    const { name, pinned, cacheVariable, goPackage } = this.#definition;
    const { directories, writable: directory } = directoriesFor(name, cacheVariable, env, dataDir);
    const sources = chooseSources(flags, env, this.#versionOf, {
      conda: [condaSource(name, env, join(directory, '.conda'))],
      vendor: [this.vendorSource()],
      go: [goSource(new Map([[pinned, [`${goPackage}@v${pinned}`]]]), env, join(directory, '.go'))],
    });
    return new Installer(this, directories, sources);
  };

  /** Looks in `searchPath`, which is a list like PATH, and in the cache, before it installs. */
  readonly obtain = async (
    installer: Installer,
    searchPath: string,
    progress: InstallJob['progress'] = () => {},
  ): Promise<ToolBuild> =>
    (await findBuild(this, installer.directories, searchPath)) ?? installBest(this, installer, progress);

  readonly #versionOf = (file: string): string | undefined => this.#definition.fileName.exec(file)?.[1];

  async inspect(root: string): Promise<ToolBuild> {
    const executable = [resolve(root, 'bin', this.name), resolve(root, this.name)].find(existsSync);
    if (executable === undefined) throw new Error(`${this.name} is missing`);
    const options = { timeout: MINUTE, env: processEnvironment({}) };
    const { stdout } = await promisify(execFile)(executable, ['version'], options);
    return { executable, version: this.#definition.versionLine.exec(stdout)?.[1] ?? 'unknown' };
  }

  /** The pinned release comes first, and then the newest. */
  bestFirst(versions: readonly string[]): readonly string[] {
    const { pinned } = this.#definition;
    return versions
      .filter(this.supports)
      .sort((a, b) => Number(b === pinned) - Number(a === pinned) || compareVersions(b, a));
  }
}
