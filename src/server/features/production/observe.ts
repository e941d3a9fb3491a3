/** Reads what the production checks need. Kinds that can have many objects come from the informer's cache. */

import type { Bytes, Millis } from '../../../base/units.ts';
import type { HostReport } from '../../../channel/agents.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { SELFTEST_LABEL } from '../../../model/kinds/selftest.ts';
import { passwordFlaw } from '../../../model/kinds/storagePassword.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { type BuildCatalog, EMPTY_CATALOG } from '../../../model/mongodb/buildCatalog.ts';
import { patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import type { SiteLoss } from '../../../model/mongodb/siteLoss.ts';
import { isLoopback } from '../../../model/schema/network.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { passwordSecretOf } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { type Group, groupsOf, isRouter } from '../../../mongodb/plan/core/topology.ts';
import type { Desired } from '../../../mongodb/plan/core/types.ts';
import { isScratchDatabase } from '../../../mongodb/plan/protection/drill/summary.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { SMALL } from '../../../mongodb/plan/status/memory.ts';
import { offsetBetween } from '../../../protocol/clocks.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { batches } from '../metrics/exposition.ts';
import { DESTINATION_KIND, type StoredDestination } from '../notifications/destinations.ts';
import { lossesOf, sharedLayout } from '../siteLoss/layout.ts';
import { SCHEDULE_KEY, type StoredSchedule } from '../state/schedule.ts';

export type Storage = StoredObject<'BackupStorage'>;

export interface Database extends StoredObject<'MongoDB'> {
  readonly desired: Desired;
  readonly placed: readonly Placed[];
  /** What the loss of each site would cost. Empty unless the database has `spec.sites`, or spans several sites. */
  readonly siteLosses: readonly SiteLoss[];
}

/** A member that has a host. */
export interface Placed {
  readonly host: string;
  readonly port: number | undefined;
  readonly group: Group;
  /** The member's declared memory, or what a member with the default cache needs. */
  readonly memory: Bytes;
  readonly series: string | undefined;
}

export interface Host extends StoredObject<'Host'> {
  /** Null unless the agent is connected. */
  readonly facts: HostReport['facts'] | null;
  readonly refusedVersion?: string | undefined;
  /** How the agent was started, as it last reported. It is `service` if that is unknown. */
  readonly startedBy: string;
  /** The least by which its clock is ahead of the control plane's. Null if the agent did not answer. */
  readonly clockOffset: Millis | null;
  /** The members of all checked databases on this host, and their total memory. */
  readonly members: readonly Placed[];
  readonly memoryTaken: Bytes;
}

export interface Installation {
  readonly now: Millis;
  readonly hosts: readonly Host[];
  readonly hostsByName: ReadonlyMap<string, Host>;
  /** There is one host, and every database is on it. */
  readonly isOneMachine: boolean;
  readonly databases: readonly Database[];
  readonly storages: readonly Storage[];
  /** By `namespace/name`. */
  readonly storagesByName: ReadonlyMap<string, Storage>;
  /** The storages that would be lost with the only machine. */
  readonly localStorages: ReadonlySet<Storage | undefined>;
  /** What is wrong with the password of a storage, such as "is a placeholder". */
  readonly passwordFlaws: ReadonlyMap<Storage | undefined, string>;
  /** For each namespace, a storage that is encrypted with a proper password, and is not local. */
  readonly encryptedStorages: ReadonlyMap<string, Storage>;
  readonly placeholderUsers: readonly StoredObject<'MongoDBUser'>[];
  readonly destinations: readonly StoredDestination[];
  readonly stateSchedule: StoredSchedule | null;
  readonly catalog: BuildCatalog;
  /** Why the configured catalog could not be read the last time. */
  readonly catalogFailure: string | null;
}

const PLACEHOLDER =
  /^(change|replace)[-_ ]?(me|this|it)|^(your|my)[-_ ]?(password|secret)|^<.*>$|^(password|secret|admin|example|test|mongo(db)?)[\d!]*$/i;

const isInService = (database: StoredObject<'MongoDB'>): boolean =>
  !isWatched(database) &&
  !database.spec.suspend &&
  database.metadata.deletionTimestamp === null &&
  !(SELFTEST_LABEL in database.metadata.labels) &&
  !isScratchDatabase(database.metadata.annotations);

export const fullName = ({ metadata }: Pick<StoredObject, 'metadata'>): string =>
  `${metadata.namespace}/${metadata.name}`;

export const storageOf = (
  { metadata }: Database,
  { storagesByName }: Installation,
  name = '',
): Storage | undefined => storagesByName.get(`${metadata.namespace}/${name}`);

function observeDatabase(database: StoredObject<'MongoDB'>, losses: readonly SiteLoss[]): Database {
  const version = patchedVersion(database.spec.version, database.status?.patch?.version);
  const desired = { ...desiredFrom(database), version };
  const series = seriesOf(desired.version);
  const placed = (database.status?.members ?? []).flatMap(
    ({ hostName: host, port, role, replicaSet, replaces, external }) => {
      const group = groupsOf(desired).find((one) =>
        role === 'router' ? isRouter(one) : one.name === replicaSet,
      );
      if (host === undefined || group === undefined || replaces !== undefined || external) return [];
      return { host, port, group, series, memory: group.component.memoryBytes ?? SMALL };
    },
  );
  return { ...database, desired, placed, siteLosses: desired.sites || losses.length > 1 ? losses : [] };
}

async function observeHost(
  { agents, clock }: ApiDeps,
  stored: StoredObject<'Host'>,
  members: readonly Placed[] = [],
): Promise<Host> {
  const { name } = stored.metadata;
  const report = agents.host(name);
  const startedBy = report?.facts.startedBy ?? 'service';
  const host = { ...stored, startedBy, members, memoryTaken: totalMemory(members) };
  if (!report?.connected)
    return { ...host, facts: null, clockOffset: null, refusedVersion: agents.refusedVersion?.(name) };
  const sent = clock.now();
  const clockOffset = await new AgentMonitor(agents).ask(name, { kind: 'clock' }).then(
    (time) => offsetBetween(time, sent, clock.now()),
    () => null,
  );
  return { ...host, facts: report.facts, clockOffset };
}

export const totalMemory = (members: readonly Placed[]): Bytes =>
  members.reduce((sum, { memory }) => sum + memory, 0);

/** A database that still has members on lost hosts has lost its redundancy by accident. */
function onlyHost([host, ...others]: readonly Host[], databases: readonly Database[]): Host | undefined {
  const isOnHost = ({ spec, placed }: Database): boolean =>
    spec.platform === 'hosts' && placed.every((member) => member.host === host?.metadata.name);
  return others.length === 0 && databases.every(isOnHost) ? host : undefined;
}

/** A directory is local unless the agent reports a network file system there. */
function isLocal({ spec }: Storage, { facts }: Host): boolean {
  if (spec.type === 'Filesystem')
    return !facts?.networkMounts?.some((point) => `${spec.path}/`.startsWith(`${point}/`));
  const server = spec.type === 'SFTP' ? spec.host : URL.parse(spec.endpointUrl ?? '')?.hostname;
  if (server === undefined) return false;
  return isLoopback(server) || /^127(\.\d+){3}$/.test(server) || server === facts?.address.toLowerCase();
}

const placeholderFlaw = (password: string): string | null =>
  PLACEHOLDER.test(password.trim()) ? 'is a placeholder' : null;

async function flawedPasswords<T>(
  { secrets }: ApiDeps,
  objects: readonly T[],
  secretOf: (object: T) => string | null,
  flawOf = placeholderFlaw,
): Promise<Map<T, string>> {
  const found = new Map<T, string>();
  for await (const batch of batches(objects))
    for (const object of batch) {
      const name = secretOf(object);
      const password = name === null ? null : await secrets.get(name);
      const flaw = password && flawOf(password.reveal());
      if (flaw) found.set(object, flaw);
    }
  return found;
}

export async function observeInstallation(deps: ApiDeps): Promise<Installation> {
  const { store, informer, clock } = deps;
  const databases: Database[] = [];
  const shared = await sharedLayout(deps);
  for await (const batch of batches(informer.all('MongoDB')))
    databases.push(
      ...batch
        .filter(isInService)
        .map(deps.archiveEnds.current)
        .map((one) => observeDatabase(one, lossesOf(deps, shared, one))),
    );
  const members = Map.groupBy(
    databases.flatMap(({ placed }) => placed),
    ({ host }) => host,
  );
  const hosts = await Promise.all(
    informer
      .all('Host')
      .filter(({ metadata, spec }) => !spec.lost && !isDedicatedHost(metadata.name))
      .sort((a, b) => a.metadata.name.localeCompare(b.metadata.name))
      .map((host) => observeHost(deps, host, members.get(host.metadata.name))),
  );
  const storages = informer.all('BackupStorage');
  const passwordFlaws = await flawedPasswords(
    deps,
    storages,
    passwordSecretOf,
    (password) => placeholderFlaw(password) ?? passwordFlaw(password),
  );
  const userFlaws = await flawedPasswords(
    deps,
    informer.all('MongoDBUser'),
    ({ metadata, spec: { passwordSecretKeyRef: given } }) =>
      given ? namedSecret(metadata.namespace, given.name, given.key) : null,
  );
  const machine = onlyHost(hosts, databases);
  const localStorages = new Set(storages.filter((one) => machine !== undefined && isLocal(one, machine)));
  const encrypted = storages.filter(
    (one) => one.spec.encryption !== undefined && !passwordFlaws.has(one) && !localStorages.has(one),
  );
  return {
    hosts,
    hostsByName: new Map(hosts.map((host) => [host.metadata.name, host])),
    isOneMachine: machine !== undefined,
    localStorages,
    databases,
    storages,
    storagesByName: new Map(storages.map((one) => [fullName(one), one])),
    passwordFlaws,
    encryptedStorages: new Map(encrypted.map((one) => [one.metadata.namespace, one])),
    placeholderUsers: [...userFlaws.keys()],
    destinations: await listAll(store, DESTINATION_KIND),
    stateSchedule: await store.get(SCHEDULE_KEY),
    catalog: deps.releases?.known.catalog ?? EMPTY_CATALOG,
    catalogFailure: deps.releases?.failure ?? null,
    now: clock.now(),
  };
}
