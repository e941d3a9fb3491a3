/** Installs versions of one piece of software from an ordered list of sources. */
import { join } from 'node:path';
import { asBelayError, BelayError } from '../base/error.ts';
import { formatDuration, HOUR, MINUTE, type Millis } from '../base/units.ts';
import { addBuild, hasBuild, isWritable, lockVersion } from './cache.ts';
import { foreignProcessorOf, OWN_PROCESSOR } from './processor.ts';
import { type InstallJob, type Software, type Source, UnusableBuild } from './source.ts';

/** The time limit for each stage of an installation, and for each tenth of a download. */
export const INSTALL_TIMEOUT: Millis = 30 * MINUTE;
const PROBE_TIMEOUT: Millis = 2 * MINUTE;
const PROBE_RETRY: Millis = 5 * MINUTE;
const UNUSABLE_RETRY: Millis = 6 * HOUR;

type Progress = InstallJob['progress'];

interface Offer {
  readonly versions: readonly string[];
  readonly problem: string | null;
  readonly expires: Millis;
}

export class Installer {
  /** All are searched; new builds go to the first that is writable. */
  readonly directories: readonly string[];
  readonly sources: readonly Source[];
  readonly #software: Software;
  readonly #abort = new AbortController();
  readonly #offers = new Map<Source, Offer>();
  readonly #running = new Map<string, { readonly done: Promise<string>; readonly listeners: Progress[] }>();
  readonly #unusable = new Map<string, { readonly problem: string; readonly expires: Millis }>();
  /** The sources to query again before their answer expires. */
  readonly #outdated = new Set<Source>();
  #probing: Promise<unknown> | null = null;

  constructor(software: Software, directories: readonly string[], sources: readonly Source[]) {
    this.#software = software;
    this.directories = directories;
    this.sources = sources;
  }

  /** Versions that the sources offer. Null until the first probe has ended. */
  get installable(): readonly string[] | null {
    if (this.#offers.size < this.sources.length) return null;
    const { unusable } = this;
    const offered = [...this.#offers.values()].flatMap((offer) => offer.versions);
    return [...new Set(offered)].filter((version) => !unusable.has(version)).sort();
  }

  offeredBy(source: string): readonly string[] {
    return [...this.#offers].flatMap(([{ name }, { versions }]) => (name === source ? versions : []));
  }

  /** The name of the source from which `install` would get a version for data with this ICU. */
  firstSource(version: string, icu: number): string | undefined {
    return this.#ordered(version, icu).find(({ name }) => this.offeredBy(name).includes(version))?.name;
  }

  #ordered(version: string, icu: number | undefined): readonly Source[] {
    return (icu !== undefined && this.#software.order?.(this.sources, version, icu)) || this.sources;
  }

  /** Versions that were downloaded and did not run, with the reason. They are neither offered nor downloaded for a while. */
  get unusable(): ReadonlyMap<string, string> {
    for (const [version, { expires }] of this.#unusable)
      if (expires <= Date.now() || this.directories.some((directory) => hasBuild(join(directory, version))))
        this.#unusable.delete(version);
    return new Map([...this.#unusable].map(([version, { problem }]) => [version, problem]));
  }

  /** Why sources offered nothing at the last probe. */
  get problems(): readonly string[] {
    if (this.sources.length === 0) return ['installation is turned off'];
    return this.sources.flatMap((source) => this.#offers.get(source)?.problem ?? []);
  }

  /** Queries the sources whose last answer has expired. Never rejects. */
  async probe(): Promise<void> {
    this.#probing ??= Promise.all(this.sources.map((source) => this.#probe(source))).finally(() => {
      this.#probing = null;
    });
    await this.#probing;
  }

  /** The next probe looks for these versions too. */
  expect(versions: readonly string[]): void {
    for (const source of this.sources) if (source.expect?.(versions)) this.#outdated.add(source);
  }

  /** The versions of the first source that offers any. Later sources are not contacted. */
  async firstOffer(): Promise<readonly string[]> {
    for (const source of this.sources) {
      await this.#probe(source);
      const versions = this.#offers.get(source)?.versions ?? [];
      if (versions.length > 0) return versions;
    }
    return [];
  }

  async #probe(source: Source): Promise<void> {
    const isOutdated = this.#outdated.delete(source);
    if (!isOutdated && (this.#offers.get(source)?.expires ?? 0) > Date.now()) return;
    try {
      const listed = await this.#within(PROBE_TIMEOUT, (signal) => source.versions(signal));
      const versions = listed.filter((version) => this.#software.supports(version));
      this.#offers.set(source, { versions, problem: null, expires: Date.now() + source.maxAge });
    } catch (error) {
      const expires = Date.now() + Math.min(source.maxAge, PROBE_RETRY);
      this.#offers.set(source, { versions: [], problem: problemOf(source, error), expires });
    }
  }

  /** Returns the version's directory, installing it if necessary. Throws `InstallFailed` with each source's reason. */
  install(version: string, progress: Progress = () => {}, icu?: number): Promise<string> {
    const running = this.#running.get(version);
    running?.listeners.push(progress);
    if (running !== undefined) return running.done;
    const listeners = [progress];
    const subject = `${this.#software.name} ${version}`;
    let last = '';
    const report = (message: string, advance: () => void): void => {
      if (message === last) return;
      last = message;
      advance();
      for (const listener of listeners) listener(`installing ${subject}: ${message}`);
    };
    const sources = this.#ordered(version, icu);
    const done = this.#within(INSTALL_TIMEOUT, (signal, advance) =>
      this.#install({ version, signal, progress: (message) => report(message, advance) }, sources),
    )
      .catch((cause: unknown) => {
        const {
          message,
          fix = 'choose another version, or provide a release archive with --archive or --install-mirror',
        } = asBelayError(cause);
        throw new BelayError('InstallFailed', `cannot install ${subject}: ${message}`, { fix, cause });
      })
      .finally(() => this.#running.delete(version));
    this.#running.set(version, { done, listeners });
    return done;
  }

  async #install(job: Omit<InstallJob, 'target'>, sources: readonly Source[]): Promise<string> {
    if (!this.#software.supports(job.version)) throw new Error('this is not a supported release');
    const cached = await this.#cached(job.version);
    if (cached !== null) return cached;
    const problem = this.unusable.get(job.version);
    if (problem !== undefined) throw unusableError(problem);
    if (this.sources.length === 0)
      throw new BelayError('InstallFailed', 'installation is turned off', {
        fix: 'specify a source with --install-sources',
      });
    const directory = this.directories.find(isWritable);
    if (directory === undefined)
      throw new BelayError('InstallFailed', `${this.directories.join(' or ')} is not writable`, {
        fix: 'set BELAY_INSTALL_DIR to a writable directory',
      });
    const release = await lockVersion(directory, job);
    try {
      return (await this.#cached(job.version)) ?? (await this.#fromSources(directory, job, sources));
    } finally {
      release();
    }
  }

  async #cached(version: string): Promise<string | null> {
    const path = this.directories.map((directory) => join(directory, version)).find(hasBuild);
    if (path === undefined) return null;
    // A member may be running from it, so a build that fails the check is never replaced automatically.
    await this.#software.verify(path, version).catch((error: unknown) => {
      throw new BelayError('InstallFailed', `${path} exists, but ${asBelayError(error).message}`, {
        fix: `remove ${path} and install again`,
      });
    });
    return path;
  }

  async #fromSources(
    directory: string,
    job: Omit<InstallJob, 'target'>,
    sources: readonly Source[],
  ): Promise<string> {
    const problems: string[] = [];
    let unusable = false;
    for (const source of sources) {
      job.signal.throwIfAborted();
      try {
        await addBuild(directory, job.version, async (target) => {
          await source.install({ ...job, target });
          job.progress('verifying');
          const foreign = foreignProcessorOf(target);
          if (foreign !== undefined)
            throw new Error(`the build is for ${foreign.kernel}, but this host is ${OWN_PROCESSOR.kernel}`);
          await this.#software.verify(target, job.version);
        });
        return join(directory, job.version);
      } catch (error) {
        problems.push(problemOf(source, error));
        unusable ||= error instanceof UnusableBuild;
      }
    }
    const problem = problems.join('; ');
    if (!unusable) throw new Error(problem);
    this.#unusable.set(job.version, { problem, expires: Date.now() + UNUSABLE_RETRY });
    throw unusableError(problem);
  }

  /** Runs work under the time limit. `advance` starts the limit again. Aborted work is awaited, because it removes its files. */
  async #within<T>(
    limit: Millis,
    work: (signal: AbortSignal, advance: () => void) => Promise<T>,
  ): Promise<T> {
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), limit).unref();
    try {
      return await work(AbortSignal.any([timeout.signal, this.#abort.signal]), () => timer.refresh());
    } catch (error) {
      if (this.#abort.signal.aborted) throw new Error('interrupted');
      throw timeout.signal.aborted ? new Error(`timed out after ${formatDuration(limit)}`) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Cancels probes and installations, and waits until their files are removed. */
  async close(): Promise<void> {
    this.#abort.abort();
    await Promise.allSettled([this.#probing, ...[...this.#running.values()].map(({ done }) => done)]);
  }
}

export const UNUSABLE_FIX =
  'install the system packages that it needs and restart the agent, or choose another version';

const unusableError = (problem: string): BelayError =>
  new BelayError('InstallFailed', problem, { fix: UNUSABLE_FIX });

const problemOf = (source: Source, error: unknown): string =>
  `${source.name}: ${asBelayError(error).message}`;
