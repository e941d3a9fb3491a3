/** What the control plane knows about MongoDB's releases: the current catalog, and when the hosts first offered each version. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { asBelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { Store } from '../../engine/store.ts';
import type { RepeatedTasks } from '../../engine/tasks.ts';
import { isClockBehind, parseCatalog, SHIPPED_CATALOG } from '../../model/mongodb/advisories.ts';
import type { BuildCatalog } from '../../model/mongodb/buildCatalog.ts';
import { findBuild, resolveVersion } from '../../model/mongodb/catalog.ts';
import { compareVersions, seriesOf } from '../../model/mongodb/series.ts';
import type { KnownReleases } from '../../mongodb/effects/core/releases.ts';
import type { HostFacts } from '../../protocol/facts.ts';
import { atomicWriteFile } from '../../security/files.ts';
import { catalogFailure, isInline, isWebUrl, readCatalogText } from './catalogFile.ts';

/** Between two reads of a file, and between two attempts to record a version. */
const INTERVAL: Millis = 10 * SECOND;
const URL_INTERVAL: Millis = HOUR;
const URL_RETRY: Millis = 5 * MINUTE;
/** Limits the rows that faulty agents can add to the store. */
const MAX_VERSIONS = 2000;
/** Each one costs every host a request to Percona's site. */
const EXPECTED_PER_SERIES = 3;

interface Options {
  readonly store: Pick<Store, 'getSetting' | 'initSetting'>;
  readonly agents: Pick<Agents, 'host' | 'hosts' | 'onChange'> & {
    expectReleases(host: string, versions: readonly string[]): Promise<void>;
  };
  readonly clock: Clock;
  readonly log: Log;
  readonly dataDir: string;
  /** A file or URL. Without one, the catalog is the one that Belay ships. */
  readonly location: string | undefined;
  /** Called after `known` was replaced. */
  readonly changed: () => void;
}

/** The newest Percona releases of the catalog that the agents do not know. */
function expectedReleases({ percona }: BuildCatalog): readonly string[] {
  const versions = percona
    .map(({ version }) => version)
    .filter((version) => resolveVersion(version).kind === 'exact')
    .sort((a, b) => compareVersions(b, a));
  return [...Map.groupBy(versions, seriesOf).values()]
    .flatMap((ofSeries) => ofSeries.slice(0, EXPECTED_PER_SERIES))
    .filter((version) => findBuild(version) === undefined);
}

export class Releases implements KnownReleases {
  known: KnownReleases['known'] = { catalog: SHIPPED_CATALOG, firstSeen: {} };
  /** Why the last attempt to read the configured catalog failed. */
  failure: string | null = null;
  readonly #options: Options;
  readonly #abort = new AbortController();
  /** The versions on offer whose time is not in `known` yet. */
  readonly #unrecorded = new Set<string>();
  /** By connected host, the releases that it was told to expect. */
  readonly #told = new Map<string, readonly string[]>();
  #expected = expectedReleases(SHIPPED_CATALOG);
  #text: string | null = null;
  #unsubscribe = (): void => {};
  #recording: Promise<void> = Promise.resolve();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Resolves after the first attempt to read the catalog, so that no status is computed from an earlier one. Never rejects. */
  async open(): Promise<void> {
    const { agents, location } = this.#options;
    if (location !== undefined) {
      await this.#read(location);
      if (this.failure !== null) await this.#useCopy(location);
    }
    this.#unsubscribe = agents.onChange(({ kind, host }) => kind === 'host' && this.#hostChanged(host));
  }

  addTasks(tasks: RepeatedTasks): void {
    const { location } = this.#options;
    if (location !== undefined && !isInline(location)) this.#follow(tasks, location);
    tasks.repeat('versions on offer', INTERVAL, () => this.#record());
  }

  async close(): Promise<void> {
    this.#abort.abort();
    this.#unsubscribe();
    await this.#recording;
  }

  #follow(tasks: RepeatedTasks, location: string): void {
    const [interval, retry] = isWebUrl(location) ? [URL_INTERVAL, URL_RETRY] : [INTERVAL, INTERVAL];
    let sinceRead = 0;
    const readIfDue = async (): Promise<void> => {
      sinceRead += retry;
      if (this.failure === null && sinceRead < interval) return;
      sinceRead = 0;
      await this.#read(location);
    };
    tasks.repeat('catalog', retry, readIfDue);
  }

  async #read(location: string): Promise<void> {
    const { log } = this.#options;
    try {
      const text = await readCatalogText(location, this.#abort.signal);
      const isNew = text !== this.#text;
      if (isNew) this.#use(text);
      this.failure = null;
      if (isNew) await this.#saveCopy(location, text);
    } catch (error) {
      if (this.#abort.signal.aborted) return;
      const reason = catalogFailure(location, error);
      if (reason !== this.failure) log.warn('keeping the last good catalog of advisories', { reason });
      this.failure = reason;
    }
  }

  #use(text: string): void {
    const { agents, changed } = this.#options;
    const catalog = parseCatalog(text);
    this.#text = text;
    this.known = { ...this.known, catalog };
    this.#expected = expectedReleases(catalog);
    for (const { facts, connected } of agents.hosts()) if (connected) this.#tell(facts);
    changed();
  }

  /** The copy bridges a restart during which the catalog is unreachable. Its name ties it to the location. */
  #copyOf(location: string): string {
    const hash = createHash('sha256').update(location).digest('hex').slice(0, 16);
    return join(this.#options.dataDir, `catalog-${hash}.json`);
  }

  async #saveCopy(location: string, text: string): Promise<void> {
    if (isInline(location)) return;
    await atomicWriteFile(this.#copyOf(location), text, 0o600).catch((error: unknown) =>
      this.#options.log.warn('could not save a copy of the catalog', { error: asBelayError(error).message }),
    );
  }

  async #useCopy(location: string): Promise<void> {
    try {
      this.#use(await readFile(this.#copyOf(location), 'utf8'));
    } catch {
      // Without a copy, the catalog that Belay ships is the last good one.
    }
  }

  #hostChanged(name: string): void {
    const report = this.#options.agents.host(name);
    if (!report?.connected) {
      this.#told.delete(name);
      return;
    }
    this.#tell(report.facts);
    const { executables, installable } = report.facts;
    const { firstSeen } = this.known;
    for (const version of [...(executables['mongod'] ?? []), ...(installable ?? [])])
      if (firstSeen[version] === undefined && resolveVersion(version).kind === 'exact')
        this.#unrecorded.add(version);
    void this.#record();
  }

  #tell(facts: HostFacts): void {
    const { name } = facts;
    const expected = this.#expected;
    if (expected.length === 0 || this.#told.get(name) === expected) return;
    this.#told.set(name, expected);
    // The host's next report causes another attempt.
    this.#options.agents.expectReleases(name, expected).catch(() => this.#told.delete(name));
  }

  #record(): Promise<void> {
    if (this.#unrecorded.size > 0)
      this.#recording = this.#recording
        .then(() => this.#recordVersions())
        .catch((error: unknown) =>
          this.#options.log.debug('could not record the versions on offer', {
            error: asBelayError(error).message,
          }),
        );
    return this.#recording;
  }

  /** The first control plane to see a version stores the time for all. */
  async #recordVersions(): Promise<void> {
    const { store, clock, changed } = this.#options;
    const { catalog, firstSeen: before } = this.known;
    // A clock that is behind both catalogs is wrong, and its time would cancel a patch's delay once it is corrected.
    if ([catalog, SHIPPED_CATALOG].every((one) => isClockBehind(one, clock.now()))) return;
    const room = MAX_VERSIONS - Object.keys(before).length;
    const versions = [...this.#unrecorded];
    const added: Record<string, Millis> = {};
    for (const version of versions.filter((one) => before[one] === undefined).slice(0, room)) {
      if (this.#abort.signal.aborted) return;
      const name = `firstSeen/${version}`;
      const stored = (await store.getSetting(name)) ?? (await store.initSetting(name, String(clock.now())));
      // A time from a clock that was ahead would delay a patch until then.
      added[version] = Math.min(Number(stored), clock.now());
    }
    for (const version of versions) this.#unrecorded.delete(version);
    if (Object.keys(added).length === 0) return;
    this.known = { ...this.known, firstSeen: { ...before, ...added } };
    changed();
  }
}
