/** Finds or installs a Go program that consists of one executable. */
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

export const GO_ARCH: string = process.arch === 'arm64' ? 'arm64' : 'amd64';

export interface ToolBuild {
  readonly executable: string;
  readonly version: string;
}

interface Definition {
  readonly name: string;
  /** The tested release. */
  readonly pinned: string;
  readonly oldest: string;
  readonly cacheVariable: string;
  readonly releases: string;
  readonly goPackage: string;
  /** Each captures the version: in the name of a release's file, and in the output of `NAME version`. */
  readonly fileName: RegExp;
  readonly versionLine: RegExp;
}

export class Tool implements Software {
  readonly name: string;
  readonly #definition: Definition;

  constructor(definition: Definition) {
    this.name = definition.name;
    this.#definition = definition;
  }

  readonly supports = (version: string): boolean =>
    /^\d+\.\d+\.\d+$/.test(version) && compareVersions(version, this.#definition.oldest) >= 0;

  readonly verify = async (directory: string, version: string): Promise<void> => {
    const build = await this.#inspect(directory);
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
    const cache = resolve(env[cacheVariable] || join(env['BELAY_INSTALL_DIR'] || cacheDirectory(env), name));
    const directories = [...new Set([cache, ...(dataDir === undefined ? [] : [resolve(dataDir, name)])])];
    const directory = directories.find(isWritable) ?? cache;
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
  ): Promise<ToolBuild> => (await this.#find(installer, searchPath)) ?? this.install(installer, progress);

  /** Installs the best version of the first source that offers one. Without an offer, returns a cached build. */
  async install(installer: Installer, progress: InstallJob['progress']): Promise<ToolBuild> {
    const { name, oldest } = this.#definition;
    const [version] = this.#bestFirst(await installer.firstOffer());
    const build =
      version === undefined
        ? await this.#find(installer, '')
        : await this.#inspect(await installer.install(version, progress));
    if (build !== null) return build;
    throw new BelayError('InstallFailed', [`no source offers ${name}`, ...installer.problems].join('; '), {
      fix: `put ${name} ${oldest} or later on PATH, or run belay install ${name} --archive FILE`,
    });
  }

  readonly #versionOf = (file: string): string | undefined => this.#definition.fileName.exec(file)?.[1];

  async #inspect(root: string): Promise<ToolBuild> {
    const executable = [resolve(root, 'bin', this.name), resolve(root, this.name)].find(existsSync);
    if (executable === undefined) throw new Error(`${this.name} is missing`);
    const options = { timeout: MINUTE, env: processEnvironment({}) };
    const { stdout } = await promisify(execFile)(executable, ['version'], options);
    return { executable, version: this.#definition.versionLine.exec(stdout)?.[1] ?? 'unknown' };
  }

  /** The pinned release comes first, and then the newest. */
  #bestFirst(versions: readonly string[]): readonly string[] {
    const { pinned } = this.#definition;
    return versions
      .filter(this.supports)
      .sort((a, b) => Number(b === pinned) - Number(a === pinned) || compareVersions(b, a));
  }

  async #find({ directories }: Installer, searchPath: string): Promise<ToolBuild | null> {
    const cached = this.#bestFirst(directories.flatMap((cwd) => globSync('*', { cwd }))).flatMap((version) =>
      directories.map((directory) => join(directory, version)),
    );
    for (const root of [...searchPath.split(delimiter).filter(Boolean), ...cached]) {
      const build = await this.#inspect(root).catch(() => null);
      if (build !== null && this.supports(build.version)) return build;
    }
    return null;
  }
}
