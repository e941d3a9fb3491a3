/** Registers the provider with an engine and routes events to the affected clusters. */

import type { ReservedPort } from '../../base/address.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { REVOCATION_KIND } from '../../base/revocations.ts';
import type { Millis } from '../../base/units.ts';
import type { AgentChange, Agents } from '../../channel/agents.ts';
import type { Engine } from '../../engine/engine.ts';
import { Executor } from '../../engine/executor.ts';
import type { Gate } from '../../engine/gate.ts';
import { isChangeOf, needsReconcile, type ObjectChanged } from '../../engine/informer.ts';
import type { Subject } from '../../engine/provider.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import type { TaskView } from '../../maintenance/service/ports.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import type { Platforms } from '../../platforms/platform.ts';
import type { Secrets } from '../../security/types.ts';
import { everyMember } from '../plan/core/state.ts';
import type { Desired, State } from '../plan/core/types.ts';
import { knownStatus } from '../plan/status/status.ts';
import { SuppliedCertificates } from './changes/tls/supplied.ts';
import { orphanedUsers } from './changes/users/orphans.ts';
import { credentialSecret, UserIndex, UserSecrets } from './changes/users/userObjects.ts';
import { Credentials } from './core/credentials.ts';
import type { DatabaseCas } from './core/databaseCas.ts';
import type { ResolveHost } from './core/externalPorts.ts';
import { OperationIndex } from './core/operationObjects.ts';
import { PatchedFleetIndex } from './core/patchedFleet.ts';
import { ReconnectGrace } from './core/reconnectGrace.ts';
import type { KnownReleases } from './core/releases.ts';
import { watchSealed } from './core/sealedWatch.ts';
import type { FindOwnData } from './core/work.ts';
import { type MongoDBProvider, mongodbProvider } from './mongodb.ts';
import { ArchiveEnds } from './protection/backup/archiveEnds.ts';
import { BackupIndex, databaseKeyOf } from './protection/backup/catalog/objects.ts';
import { addBackupReconcilers } from './protection/backup/setup.ts';
import { deletionGuard } from './protection/backup/storage/deletionGuard.ts';
import { type LocalAccess, Storages } from './protection/backup/storage/storages.ts';
import { isDeclaredLost, lostHostReconciler } from './repair/lostHosts.ts';
import { PreservedFilesIndex } from './repair/preserved.ts';

export interface ProviderOptions {
  readonly engine: Engine;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly databaseCas: DatabaseCas;
  readonly agents: Agents;
  readonly platforms: Platforms;
  readonly clock: Clock;
  readonly log: Log;
  readonly installation: string;
  readonly localAccess?: LocalAccess;
  readonly resolveHost?: ResolveHost;
  readonly findOwnData?: FindOwnData;
  readonly releases?: KnownReleases;
  /** Grants maintenance locks. */
  readonly gate?: Gate & TaskView;
  /** Reconciles the databases with `spec.watch`, which no planner or effect ever sees. */
  readonly reconcileWatched?: (database: StoredObject<'MongoDB'>) => Promise<Millis | null>;
  /** The priority of Belay's own locks relative to users' tasks. Smaller is higher. */
  readonly maintenancePriority?: number;
}

export interface RunningProvider {
  /** For read-only use, such as `belay plan`. */
  readonly provider: MongoDBProvider;
  readonly userIndex: UserIndex;
  readonly backupIndex: BackupIndex;
  readonly archiveEnds: ArchiveEnds;
  readonly storages: Storages;
  /** The members on a host, as `namespace/member`. */
  membersOn(host: string): readonly string[];
  /** Requeues the users that refer to a changed or deleted secret. */
  secretChanged(name: string): void;
  /** Notifies of the same changes, and of those that another control plane has made. */
  onSecretChange(listener: (name: string) => void): void;
  /** Requeues all clusters after a change of the CA bundle or issuer. */
  authorityChanged(): void;
  close(): void;
}

/** Kinds the provider keeps in memory. */
export const PROVIDER_KINDS = [
  'MongoDB',
  'MongoDBUser',
  'Host',
  'Operation',
  'BackupStorage',
  'Backup',
  'Restore',
  'Rehearsal',
  REVOCATION_KIND,
] as const;

/** Call before the engine opens. */
export function addProvider(options: ProviderOptions): RunningProvider {
  const { engine, store, secrets, clock, log, agents, platforms } = options;
  const { informer, leases, metrics } = engine;
  const userSecrets = new UserSecrets(secrets);
  const userIndex = new UserIndex(informer);
  const operationIndex = new OperationIndex(informer);
  const places = new PlacementIndex();
  const returning = new ReconnectGrace(clock);
  engine.onLoaded(() => returning.begin());
  const credentials = new Credentials(secrets, options.databaseCas);
  const certificates = new SuppliedCertificates(secrets, credentials, clock, agents);
  const backupIndex = new BackupIndex(informer);
  const archiveEnds = new ArchiveEnds({ informer, agents, backupIndex, clock });
  const deps = {
    ...options,
    fenceOf: (uid: string) => leases.fence(uid),
    portsKept: (host: string, uid: string) => places.portsOn(host, uid),
    informer,
    userSecrets,
    credentials,
    certificates,
    userIndex,
    operationIndex,
    patchedFleet: new PatchedFleetIndex(informer),
    preservedFiles: new PreservedFilesIndex(agents),
    backupIndex,
    archiveEnds,
    storages: new Storages(
      store,
      userSecrets,
      agents,
      options.localAccess,
      deletionGuard(informer, backupIndex),
    ),
    returning,
  };
  const provider = mongodbProvider(deps, (cluster) => places.learn(cluster));
  const { gate } = options;
  const executor = new Executor({
    provider,
    store,
    informer,
    leases,
    clock,
    log,
    metrics,
    pace: () => engine.pace(),
    ...(gate && { gate }),
  });
  engine.add({
    kind: executor.kind,
    drop: (belongs) => executor.drop(belongs),
    reconcile: (uid) => {
      const object = informer.byUid(uid, 'MongoDB');
      if (object === null || !isWatched(object)) return executor.reconcile(uid);
      return options.reconcileWatched?.(object) ?? Promise.resolve(null);
    },
  });
  const backups = addBackupReconcilers(engine, deps);
  const stopGate = gate?.onChange(() => {
    const wanted = new Set(gate.stepDownRequests().map(({ node }) => node));
    const moved = places.moved((name) => wanted.has(name) || gate.holderOf(name) !== null);
    for (const uid of new Set([...executor.waitingForLocks(), ...moved])) engine.wake('MongoDB', uid);
  });
  const wake = (kind: string, uid: string): void => engine.wake(kind, uid);
  engine.add(orphanedUsers({ store, clock, userSecrets }, { informer, leases, metrics, wake }));

  const stopLostHosts = watchLostHosts(options, places);
  informer.onChange((change) => wakeForUsers(engine, userIndex, change));
  informer.onChange((change) => wakeForOperations(engine, change));
  informer.onChange(({ before, after }) => {
    if (after !== null || before?.kind !== 'MongoDB') return;
    places.forget(before.metadata.uid);
    certificates.forget(before.metadata.uid);
  });
  informer.onChange(({ after }) => {
    if (after?.kind === 'MongoDB' && !isWatched(after) && leases.fence(after.metadata.uid) === null)
      places.learnStatus(after);
  });
  const secretListeners: ((name: string) => void)[] = [];
  const secretChanged = (name: string): void => {
    userSecrets.changed(name);
    for (const listener of secretListeners) listener(name);
    backups.secretChanged(name);
    for (const uid of certificates.secretChanged(name)) wake('MongoDB', uid);
    for (const user of informer.all('MongoDBUser')) {
      if (credentialSecret(user)?.startsWith(name)) wakeCluster(engine, user);
    }
  };
  const ready = (): void => userSecrets.changed('');
  const stopSealed = watchSealed({ store, clock, log, changed: secretChanged, ready });
  // Subscribed first, so that platforms invalidate their caches before an agent event starts a reconcile.
  const watches = Object.values(platforms).map((platform) =>
    platform.watch((uid) => engine.wake('MongoDB', places.objectOf(uid))),
  );
  const stopAgents = agents.onChange((change) => {
    if (change.kind === 'host') {
      returning.heard(change.host);
      deps.preservedFiles.hostChanged(change.host);
      backups.hostChanged(change.host);
    }
    for (const uid of clustersOf(change, places)) {
      const isAbsorbed = change.kind === 'member' && archiveEnds.absorb(uid, change);
      if (!isAbsorbed || !executor.isIdle(uid)) engine.wake('MongoDB', uid);
    }
  });
  return {
    provider,
    userIndex,
    backupIndex: deps.backupIndex,
    archiveEnds,
    storages: deps.storages,
    onSecretChange: (listener) => void secretListeners.push(listener),
    membersOn: (host) => places.membersOn(host),
    secretChanged,
    authorityChanged: () => {
      for (const { metadata } of informer.all('MongoDB')) engine.wake('MongoDB', metadata.uid);
    },
    close: () => {
      stopSealed();
      stopLostHosts();
      stopGate?.();
      stopAgents();
      for (const stop of watches) stop();
    },
  };
}

/** Requeues a host's clusters when it is declared lost, and the host when it returns. */
function watchLostHosts(options: ProviderOptions, places: PlacementIndex): () => void {
  const { engine, agents } = options;
  engine.add(lostHostReconciler(options, engine));
  engine.informer.onChange((change) => {
    if (!isChangeOf(change, 'Host')) return;
    const { before, after } = change;
    if (after === null || isDeclaredLost(before) === isDeclaredLost(after)) return;
    for (const uid of places.touchedBy(after.metadata.name)) engine.wake('MongoDB', uid);
  });
  return agents.onChange(({ kind, host: name }) => {
    const host = kind === 'host' ? engine.informer.get({ kind: 'Host', namespace: 'default', name }) : null;
    if (host !== null && isDeclaredLost(host)) engine.wake('Host', host.metadata.uid);
  });
}

function clustersOf(change: AgentChange, places: PlacementIndex): Iterable<string> {
  if (change.kind === 'host') return places.touchedBy(change.host);
  return change.clusterUid === null ? places.on(change.host) : [places.objectOf(change.clusterUid)];
}

/** Requeues the cluster when a user changes, and the users when their cluster is created or deleted. */
function wakeForUsers(engine: Engine, userIndex: UserIndex, change: ObjectChanged): void {
  const object = change.after ?? change.before;
  if (isKind(object, 'MongoDBUser') && needsReconcile(change)) wakeCluster(engine, object);
  if (isKind(object, REVOCATION_KIND) && object.spec.lockedOut !== undefined) {
    const [namespace = '', name = ''] = object.spec.database?.split('/') ?? [];
    for (const user of userIndex.of({ namespace, name })) wakeCluster(engine, user);
  }
  if (object?.kind !== 'MongoDB' || (change.before !== null && change.after !== null)) return;
  for (const user of userIndex.of(object.metadata)) engine.wake('MongoDBUser', user.metadata.uid);
}

/** Requeues the cluster when an operation is created or cancelled. */
function wakeForOperations(engine: Engine, change: ObjectChanged): void {
  const object = change.after ?? change.before;
  if (isKind(object, 'Operation') && needsReconcile(change)) wakeCluster(engine, object);
}

function wakeCluster(engine: Engine, object: StoredObject<'MongoDBUser' | 'Operation'>): void {
  const cluster = engine.informer.get(databaseKeyOf(object));
  if (cluster !== null) engine.wake('MongoDB', cluster.metadata.uid);
}

interface Placed {
  readonly host: string | null;
  readonly port: number | null;
  readonly name: string;
}

/** Tracks the clusters on each host and those awaiting placement, so that a host event requeues only those. */
class PlacementIndex {
  readonly #byHost = new Map<string, Set<string>>();
  readonly #hosts = new Map<string, readonly string[]>();
  readonly #looking = new Set<string>();
  readonly #objects = new Map<string, string>();
  readonly #members = new Map<string, readonly Placed[]>();
  #touched: ReadonlySet<string> = new Set();

  learn({ object, state }: Subject<Desired, State>): void {
    const { uid } = object.metadata;
    const { namespace } = object.metadata;
    this.#objects.set(state.uid, uid);
    this.#members.set(
      uid,
      state.members.map(({ host, port, name }) => ({ host, port, name: `${namespace}/${name}` })),
    );
    if (state.members.some((member) => member.stage === 'planned')) this.#looking.add(uid);
    else this.#looking.delete(uid);
    // Retired members count here, so that reconnecting triggers their cleanup. They do not prevent deleting the Host.
    const hosts = [
      ...new Set(
        everyMember(state)
          .map((member) => member.host)
          .filter((host) => host !== null),
      ),
    ].sort();
    this.#place(uid, hosts);
  }

  /** For a database that another control plane reconciles. Its ports stay reserved here too. */
  learnStatus({ metadata: { uid, namespace }, status }: StoredObject): void {
    const members = (knownStatus(status)?.members ?? []).map(({ hostName = null, port = null, name }) => ({
      host: hostName,
      port,
      name: `${namespace}/${name}`,
    }));
    this.#members.set(uid, members);
    this.#place(uid, [...new Set(members.flatMap(({ host }) => host ?? []))].sort());
  }

  #place(uid: string, hosts: readonly string[]): void {
    if (hosts.join() === this.#hosts.get(uid)?.join()) return;
    this.#unplace(uid);
    this.#hosts.set(uid, hosts);
    for (const host of hosts) {
      const set = this.#byHost.get(host) ?? new Set<string>();
      set.add(uid);
      this.#byHost.set(host, set);
    }
  }

  forget(uid: string): void {
    this.#unplace(uid);
    this.#looking.delete(uid);
    this.#members.delete(uid);
    for (const [state, object] of this.#objects) if (object === uid) this.#objects.delete(state);
  }

  #unplace(uid: string): void {
    for (const host of this.#hosts.get(uid) ?? []) this.#byHost.get(host)?.delete(uid);
    this.#hosts.delete(uid);
  }

  membersOn(host: string): readonly string[] {
    const here = [...this.on(host)].flatMap((uid) => this.#members.get(uid) ?? []);
    return here.filter((member) => member.host === host).map((member) => member.name);
  }

  /** Clusters with a member (`namespace/name`) that matches now or matched in the previous call. */
  moved(isAbout: (member: string) => boolean): readonly string[] {
    const touched = new Set<string>();
    for (const [uid, placed] of this.#members) if (placed.some(({ name }) => isAbout(name))) touched.add(uid);
    const moved = new Set([...touched, ...this.#touched]);
    this.#touched = touched;
    return [...moved];
  }

  /** The ports assigned to other clusters' members on this host, running or not. */
  portsOn(host: string, except: string): readonly ReservedPort[] {
    return [...this.on(host)]
      .filter((uid) => uid !== except)
      .flatMap((uid) => this.#members.get(uid) ?? [])
      .flatMap((member) =>
        member.host === host && member.port !== null ? [{ port: member.port, by: member.name }] : [],
      );
  }

  on(host: string): Iterable<string> {
    return this.#byHost.get(host) ?? [];
  }

  touchedBy(host: string): Iterable<string> {
    return new Set([...this.on(host), ...this.#looking]);
  }

  /** The object uid for a cluster uid. They differ only if the object was recreated over retained data. */
  objectOf(uid: string): string {
    return this.#objects.get(uid) ?? uid;
  }
}
