/**
 * Turns the version that a document asks for into an exact build, and records it in the stored `spec.version`. This happens at
 * admission, or, for a database that was applied before any host offered a build, as soon as one does.
 */

import { type Clock, pause } from '../../base/clock.ts';
import { BelayError, type Problem } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import { isDedicatedHost } from '../../channel/dedicatedHosts.ts';
import { type Informer, keyOf } from '../../engine/informer.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import {
  type BuildChoice,
  type BuildRequest,
  CATALOG,
  chooseBuild,
  DEFAULT_SERIES,
  distributionOf,
  type HostBuilds,
  MONGODB_COM,
  resolveVersion,
  seriesOf,
  type Warning,
} from '../../model/index.ts';
import { kubernetesSchema } from '../../model/kinds/kubernetes.ts';
import { hasPerconaOptions } from '../../model/kinds/mongodbOptions.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { isMap, type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { backupIcu, sourceBackupKey } from '../../mongodb/effects/core/collation.ts';
import type { KnownReleases } from '../../mongodb/effects/core/releases.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import { podHosts } from '../../platforms/kubernetes/platform.ts';
import { matchesSelector } from './hostSelector.ts';

/** The version of the last `mongodb.com/v1` document. It tells a re-applied document from one with a new version. */
const REQUESTED_VERSION = 'belay.dev/requested-version';
/** The first build, if Belay chose it before all hosts had it. It is chosen again if it turns out not to run. */
const UNTRIED_VERSION = 'belay.dev/untried-version';
/** How long admission waits for agents that are querying their installation sources. Shorter than the CLI's request timeout. */
const PROBE_WAIT: Millis = 20 * SECOND;
const RETRY_DELAY: Millis = 250;
const PATH = 'spec.version';

interface Deps {
  readonly agents: Pick<Agents, 'hosts' | 'onChange'>;
  readonly informer: Pick<Informer, 'get'>;
  readonly store: Pick<Store, 'get'>;
  readonly clock: Clock;
  readonly releases?: KnownReleases;
}

export interface VersionedDocument {
  readonly document: unknown;
  readonly problems?: readonly Problem[];
  readonly warnings?: readonly Warning[];
  readonly annotations?: Readonly<Record<string, string>>;
}

/** The document with an exact version where one can be chosen. An invalid version is left for validation to report. */
export async function withExactVersion(
  deps: Deps,
  document: unknown,
  stored: StoredObject | null,
  isExact = false,
): Promise<VersionedDocument> {
  if (!isMap(document) || document['kind'] !== 'MongoDB' || !isMap(document['spec'])) return { document };
  if (isWatched(document)) return { document };
  // The members and the version of a watched set are not Belay's.
  const current = isKind(stored, 'MongoDB') && !isWatched(stored) ? stored : null;
  const spec = document['spec'];
  if (isExact) return { document, annotations: { [REQUESTED_VERSION]: textAt(spec, 'version') ?? '' } };
  const given = textAt(spec, 'version') ?? '';
  const declared = isConverted(document) ? declaredBuild(given) : undefined;
  if (declared !== undefined) {
    const inPods = isMap(spec['kubernetes']);
    // Earlier releases could choose another build, and the first did not record that. The database keeps it until the declared version changes.
    const earlier = current?.metadata.annotations[REQUESTED_VERSION] ?? (inPods ? undefined : declared);
    const isKept = earlier === declared && (inPods || distributionOf(declared) === 'community');
    const running = isKept ? (current?.spec.version ?? '') : '';
    const version = isExactVersion(running) && seriesOf(running) === seriesOf(declared) ? running : declared;
    const message = `${given} is not in effect: the database keeps ${version} until this field changes; to run ${declared} now, set it with belay patch`;
    return {
      document: { ...document, spec: { ...spec, version } },
      warnings: inPods || version === declared ? [] : [{ path: PATH, message }],
      annotations: { [REQUESTED_VERSION]: declared },
    };
  }
  const request = requestOf(document, current);
  if (request === null) return { document };
  const { series } = request;
  const namespace = textAt(document, 'metadata', 'namespace') ?? 'default';
  const backupKey =
    request.current === undefined ? sourceBackupKey(namespace, spec['dataSource']) : undefined;
  // The informer may not have a backup yet that a recovery has just imported.
  const backup = backupKey && (await deps.store.get(backupKey));
  // Re-applying a document changes no binary.
  const isKept = seriesOf(request.current ?? '') === series;
  const choice = isKept
    ? null
    : await choose(deps, { ...request, ...buildRequirementsOf(spec, backup) }, spec, current);
  const chosen = choice?.kind === 'chosen' ? choice.version : undefined;
  const version = isKept ? request.current : chosen;
  return {
    document: { ...document, spec: { ...spec, version: version ?? series } },
    problems: version === undefined ? unresolvedProblems(request, spec) : [],
    annotations: {
      ...(isConverted(document) && { [REQUESTED_VERSION]: series }),
      ...(chosen !== undefined && request.current === undefined
        ? untried(chosen, hostBuilds(deps, spec, current))
        : {}),
    },
  };
}

const untried = (version: string, hosts: readonly HostBuilds[]): Record<string, string> =>
  hosts.every(({ installed }) => installed.includes(version)) ? {} : { [UNTRIED_VERSION]: version };

/** Belay chose the build, and no member has run yet. */
const isUntried = ({ metadata, spec, status }: StoredObject<'MongoDB'>): boolean =>
  metadata.annotations[UNTRIED_VERSION] === spec.version &&
  knownStatus(status)?.members.every(
    ({ newestRun, stage }) => newestRun === undefined && stage !== 'active',
  ) === true;

const isExactVersion = (version: string): boolean => resolveVersion(version).kind === 'exact';

const isConverted = (document: Loose): boolean =>
  document['apiVersion'] === MONGODB_COM || isMap(mapAt(document, 'spec')['kubernetes']);

/** The build for an exact version of `mongodb.com/v1`. Belay has no Enterprise builds, so it takes the Community build of that release. */
function declaredBuild(version: string): string | undefined {
  const build = /^(\d+\.\d+\.\d+)-\D.{0,30}$/.exec(version)?.[1] ?? version;
  return isExactVersion(build) ? build : undefined;
}

/** The stored version. If pods still wait for that declared build, a series stands for the one that they run instead. */
function recordedVersion(stored: StoredObject<'MongoDB'> | null): string {
  if (stored === null) return DEFAULT_SERIES;
  const { version, kubernetes } = stored.spec;
  const members = knownStatus(stored.status)?.members ?? [];
  const isAwaited =
    kubernetes !== undefined &&
    stored.metadata.annotations[REQUESTED_VERSION] === version &&
    members.every((member) => member.version !== version);
  if (!isAwaited) return version;
  const hasRun = members.some(({ newestRun }) => newestRun !== undefined);
  return (
    members.find((member) => member.version !== undefined)?.version ??
    (hasRun ? version : (seriesOf(version) ?? version))
  );
}

/** The series that a document asks for. Null when there is nothing to choose. */
function requestOf(document: Loose, stored: StoredObject<'MongoDB'> | null): BuildRequest | null {
  const recorded = recordedVersion(stored);
  const current = distributionOf(recorded) === undefined ? undefined : recorded;
  const given = mapAt(document, 'spec')['version'] ?? (isConverted(document) ? null : seriesOf(recorded));
  if (typeof given !== 'string') return null;
  const parsed = resolveVersion(given);
  return parsed.kind === 'series' ? { series: parsed.series, current } : null;
}

/** What a database requires of its build. `backup` is the backup from which a new database gets its data. */
const buildRequirementsOf = (
  spec: Loose,
  backup: StoredObject<'Backup'> | null | undefined,
): Omit<BuildRequest, 'series'> => ({
  sharded: spec['type'] === 'ShardedCluster',
  needsPercona:
    hasPerconaOptions(spec) ||
    listAt(spec, 'backup', 'schedules').some((schedule) => textAt(schedule, 'type') === 'physical'),
  ...(backup && { icu: backupIcu(backup), backupVersion: backup.status?.mongodbVersion }),
});

/** A new database waits for a host that offers its series, except on Zerops, where no host exists before a build is chosen. */
function unresolvedProblems({ series, current }: BuildRequest, spec: Loose): readonly Problem[] {
  if (spec['platform'] === 'zerops')
    return [
      { path: PATH, message: `series ${series} has no pinned build for Zerops; name an exact release` },
    ];
  const message = `no connected host of this database has or can install a build of series ${series}; run belay install ${series} on its hosts, then apply again`;
  return current === undefined ? [] : [{ path: PATH, message }];
}

async function choose(
  deps: Deps,
  request: BuildRequest,
  spec: Loose,
  stored: StoredObject<'MongoDB'> | null,
): Promise<BuildChoice> {
  const { clock } = deps;
  const deadline = clock.now() + PROBE_WAIT;
  for (;;) {
    const choice = chooseBuild(request, hostBuilds(deps, spec, stored), deps.releases?.known.catalog);
    if (choice.kind !== 'probing' || clock.now() >= deadline) return choice;
    await pause(clock, RETRY_DELAY);
  }
}

/** The builds of the hosts that run the database's members or, before it has any, of the hosts that its placement allows. */
function hostBuilds(
  { agents, informer }: Deps,
  spec: Loose,
  stored: StoredObject<'MongoDB'> | null,
): readonly HostBuilds[] {
  const used = (knownStatus(stored?.status)?.members ?? []).flatMap(({ hostName }) => hostName ?? []);
  // A new Zerops runtime installs the pinned packages.
  if (
    spec['platform'] === 'zerops' &&
    !agents.hosts().some(({ connected, facts }) => connected && used.includes(facts.name))
  )
    return [{ installed: [], installable: CATALOG.map(({ version }) => version) }];
  const onHosts = (spec['platform'] ?? 'hosts') === 'hosts';
  const allowed = onHosts
    ? listAt(spec, 'placement', 'hosts')
    : podHosts(kubernetesSchema.safeParse(spec['kubernetes']).data);
  const names = new Set<unknown>(used.length > 0 ? used : allowed);
  const counts = (name: string): boolean =>
    names.size > 0 ? names.has(name) : onHosts && !isDedicatedHost(name);
  return agents
    .hosts()
    .filter(({ connected, facts }) => connected && counts(facts.name))
    .filter(({ facts }) => used.length > 0 || matchesSelector(informer, spec, facts.name))
    .map(({ facts: { executables, installable = [], unusable, icu, conda } }) => ({
      installed: (executables['mongod'] ?? []).filter(
        (version) => spec['type'] !== 'ShardedCluster' || executables['mongos']?.includes(version),
      ),
      installable,
      unusable,
      icu,
      conda,
    }));
}

interface Resolution {
  readonly hosts: readonly HostBuilds[];
  readonly choice: BuildChoice;
}

interface ResolverDeps extends Deps {
  readonly informer: Pick<Informer, 'get' | 'onChange'>;
  readonly store: Store;
  readonly log: Log;
}

/** Resolves stored databases whose version is a series or does not run. Call it before the informer opens. Returns a function that stops it. */
export function resolveStoredVersions(deps: ResolverDeps): () => void {
  const unresolved = new Map<string, StoredObject<'MongoDB'>>();
  let cancel: (() => void) | null = null;
  let running = Promise.resolve();
  const resolveAll = async (): Promise<void> => {
    cancel = null;
    const choices = new Map<string, Resolution>();
    const failed = new Set(deps.agents.hosts().flatMap(({ facts }) => facts.unusable ?? []));
    for (const object of [...unresolved.values()])
      if (!(await record(deps, object, choices, failed))) schedule(5 * SECOND);
  };
  const schedule = (delay: Millis): void => {
    if (unresolved.size === 0) return;
    cancel ??= deps.clock.at(deps.clock.now() + delay, () => {
      running = running.then(resolveAll);
    });
  };
  const stopObjects = deps.informer.onChange(({ before, after }) => {
    if (before !== null) unresolved.delete(before.metadata.uid);
    if (after?.kind === 'Host') schedule(RETRY_DELAY);
    if (!isKind(after, 'MongoDB') || after.metadata.deletionTimestamp !== null || isWatched(after)) return;
    if (resolveVersion(after.spec.version).kind !== 'series' && !isUntried(after)) return;
    unresolved.set(after.metadata.uid, after);
    schedule(RETRY_DELAY);
  });
  const stopAgents = deps.agents.onChange(({ kind }) => kind === 'host' && schedule(RETRY_DELAY));
  return () => {
    stopObjects();
    stopAgents();
    unresolved.clear();
    cancel?.();
  };
}

/** False when the store failed. After a conflict, the informer delivers the newer object. */
async function record(
  deps: ResolverDeps,
  object: StoredObject<'MongoDB'>,
  choices: Map<string, Resolution>,
  failed: ReadonlySet<string>,
): Promise<boolean> {
  const { store, log } = deps;
  const { uid, name, annotations, resourceVersion } = object.metadata;
  const { spec } = object;
  const { version } = spec;
  const isExact = isExactVersion(version);
  if (isExact && !failed.has(version)) return true;
  const backupKey = sourceBackupKey(object.metadata.namespace, spec.dataSource);
  const request = {
    series: seriesOf(version) ?? version,
    preferred: annotations[REQUESTED_VERSION],
    ...buildRequirementsOf(spec, backupKey && deps.informer.get(backupKey)),
  };
  const { type, platform, placement, kubernetes } = spec;
  // A choice scans every host, so databases with the same constraints share one. An untried build depends on the members' hosts.
  const constraints = JSON.stringify([request, type, platform, placement, kubernetes, isExact && uid]);
  const known = choices.get(constraints);
  const hosts = known?.hosts ?? hostBuilds(deps, spec, object);
  const choice = known?.choice ?? chooseBuild(request, hosts, deps.releases?.known.catalog);
  choices.set(constraints, { hosts, choice });
  if (choice.kind !== 'chosen' || choice.version === version) return true;
  if (isExact && !hosts.some(({ unusable }) => unusable?.includes(version))) return true;
  try {
    await store.update(
      keyOf(object),
      {
        spec: { ...spec, version: choice.version },
        annotations: { ...annotations, ...untried(choice.version, hosts) },
      },
      resourceVersion,
    );
    return true;
  } catch (error) {
    if (error instanceof BelayError && ['Conflict', 'NotFound'].includes(error.code)) return true;
    log.warn('could not record the version of a database', { name, error: String(error) });
    return false;
  }
}
