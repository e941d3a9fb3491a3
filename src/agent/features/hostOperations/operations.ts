/**
 * Infrastructure on this host: import, deploy and the two deletions. Each is journalled before it begins, done once
 * whatever happens in between, and can be asked about by its id for a long time.
 */

import { randomBytes } from 'node:crypto';
import type { Clock } from '../../../base/clock.ts';
import { asBelayError, BelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { formatBytes } from '../../../base/units.ts';
import type { HostOperation } from '../../../channel/agents.ts';
import { compareSeries } from '../../../model/index.ts';
import type { OperationFacts, OwnerMarker } from '../../../protocol/facts.ts';
import type { DataFork } from '../../../protocol/fork.ts';
import type { ServiceSpec } from '../../../protocol/goalConfig.ts';
import type { Preservation } from '../../../protocol/integrity.ts';
import type { Precondition } from '../../../protocol/precondition.ts';
import { isEmpty } from '../../../system/files.ts';
import { listenerFor, portsInUse } from '../../../system/procfs.ts';
import type { WorkGroup } from '../../../system/work.ts';
import type { Executables } from '../../core/host/executables.ts';
import {
  type Inventory,
  isId,
  type ServiceRecord,
  sameOwner,
  type VolumeRecord,
} from '../../core/host/inventory.ts';
import { readSpace, type Space, usedBytes } from '../../core/host/space.ts';
import { PORTS_TRIED } from '../../core/limits.ts';
import { JobRunner } from '../../jobs/runner.ts';
import type { Routes } from '../routes/routes.ts';
import type { Entry, OperationJournal, Place } from './operationJournal.ts';

/** What operations ask of the operating system, apart from the inventory. */
const LOCAL_SYSTEM = {
  newId: (prefix: string): string => `${prefix}-${randomBytes(8).toString('hex')}`,
  portsInUse,
  listenerFor,
  isEmpty,
  usedBytes,
};

export interface OperationsOptions {
  /** Name of this host. */
  readonly host: string;
  readonly work: WorkGroup;
  readonly journal: OperationJournal;
  readonly inventory: Omit<
    Inventory,
    'facts' | 'emptyTrash' | 'noteIcu' | 'noteRun' | 'noteReplicaSet' | 'volumePaths'
  >;
  readonly executables: Pick<Executables, 'find'>;
  /** Used instead of random ids. */
  readonly fixedIds?: Pick<Place, 'serviceId' | 'volumeId'> | undefined;
  readonly system?: typeof LOCAL_SYSTEM;
  readonly routes?: Pick<Routes, 'run' | 'reservedPorts'>;
  /** Awaited before an operation changes anything. The agent installs a missing binary here. */
  readonly prepare?: (operation: HostOperation, progress: (message: string) => void) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
  /** The service's process of this host, if it runs. */
  readonly runningPid: (serviceId: string) => number | null;
  /** A service was made or changed; its process follows. */
  readonly serviceChanged: (serviceId: string) => void;
  /** Stops the service's process and forgets the service; resolves when the process is gone. */
  readonly stopService: (serviceId: string) => Promise<void>;
  /** Awaited after the ownership checks. It may refuse the deletion. */
  readonly beforeVolumeDeletion?: (
    volume: VolumeRecord,
    preservation?: Preservation,
    fork?: DataFork,
  ) => Promise<void>;
  /** Throws unless the service's process meets the precondition. */
  readonly check: (serviceId: string, precondition: Precondition) => Promise<void>;
  readonly changed: (id: string, clusterUid: string | null, facts: OperationFacts) => void;
  /** Measures the disk below a path. Defaults to the real disk. */
  readonly space?: (path: string) => Space | null;
}

export class Operations {
  readonly #options: OperationsOptions;
  readonly #journal: OperationJournal;
  readonly #system: typeof LOCAL_SYSTEM;
  readonly #runner: JobRunner<Entry>;

  /** Call `resume` when all services are known. */
  constructor(options: OperationsOptions) {
    this.#options = options;
    this.#journal = options.journal;
    this.#system = options.system ?? LOCAL_SYSTEM;
    // Operations are idempotent, so one whose result was not written can run again after a restart.
    this.#runner = new JobRunner(options.work, options.journal, {
      isFinished: ({ facts }) => facts.kind !== 'running',
      afterRestart: 'resume',
      repeats: () => false,
      afterFailedSave: (id, failure) =>
        options.log.error('failed to record operation', { id, error: asBelayError(failure).message }),
    });
  }

  /** Goes on with what an earlier agent had begun. */
  resume(): void {
    for (const entry of this.#runner.open()) void this.#run(entry);
  }

  /** Journals the operation and begins it; one that is known by its id is only begun once, however it ended. */
  start(operation: HostOperation): void {
    if (!this.#runner.accepts(operation.id)) return;
    this.#options.work.signal.throwIfAborted();
    const entry: Entry = {
      operation,
      facts: { kind: 'running', detail: operation.kind },
      startedAt: this.#options.clock.now(),
      place: operation.kind === 'import' ? this.#placeFor(operation.spec) : null,
    };
    this.#journal.save(entry);
    void this.#run(entry);
  }

  /** How it stands; `unknown` when this host never heard of it or forgot it long ago. */
  facts(id: string): OperationFacts {
    return this.#journal.entries.get(id)?.facts ?? { kind: 'unknown' };
  }

  /** Resolves when nothing is under way. */
  async settled(): Promise<void> {
    await this.#runner.settled();
  }

  async #run(entry: Entry): Promise<void> {
    const { id, kind } = entry.operation;
    let { facts } = entry;
    await this.#runner.run(id, async ({ signal }) => {
      try {
        facts = { kind: 'succeeded', result: await this.#carryOut(entry) };
      } catch (failure) {
        // The next agent resumes an operation that the shutdown has interrupted.
        if (signal.aborted) return null;
        const { code, message } = asBelayError(failure);
        facts = { kind: 'failed', code, message };
      }
      return { ...entry, facts };
    });
    this.#options.log.info('operation', { id, kind, outcome: facts.kind });
    this.#options.changed(id, clusterOf(entry.operation), facts);
  }

  /** Progress is not journalled: a restarted agent begins the installation again. */
  #progress(entry: Entry, detail: string): void {
    const facts: OperationFacts = { kind: 'running', detail };
    this.#journal.entries.set(entry.operation.id, { ...entry, facts });
    this.#options.changed(entry.operation.id, clusterOf(entry.operation), facts);
  }

  async #carryOut(entry: Entry): Promise<Readonly<Record<string, string | number>>> {
    const { operation } = entry;
    await this.#options.prepare?.(operation, (detail) => this.#progress(entry, detail));
    switch (operation.kind) {
      case 'import':
        return this.#import(operation.spec, entry.place ?? this.#placeFor(operation.spec));
      case 'deploy':
        return this.#deploy(operation);
      case 'growVolume':
        return this.#growVolume(operation);
      case 'openRoute':
      case 'closeRoute':
        if (!this.#options.routes) throw new BelayError('Unsupported', 'this agent has no public routes');
        return this.#options.routes.run(operation);
      case 'deleteRuntime':
        return this.#deleteRuntime(operation.serviceId, operation.clusterUid);
      case 'deleteVolume':
        return this.#deleteVolume(operation);
    }
  }

  // ── import ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** What is there already and ours is adopted; the rest gets new ids, and a free port where one may be chosen. */
  #placeFor(spec: ServiceSpec): Place {
    const { inventory, fixedIds } = this.#options;
    if (fixedIds !== undefined) return { ...fixedIds, port: spec.port };
    const service = inventory.services().find((record) => sameOwner(record.owner, spec.owner));
    const volumeId =
      spec.volume.id ??
      service?.volumeId ??
      inventory.volumeIds().find((id) => {
        const record = inventory.volume(id);
        return record !== null && sameOwner(record.owner, spec.owner);
      });
    const serviceId = service?.id ?? this.#system.newId('svc');
    const port = spec.portFixed ? spec.port : (service?.port ?? this.#freePort(serviceId, spec.port));
    return { serviceId, volumeId: volumeId ?? this.#system.newId('vol'), port };
  }

  #freePort(serviceId: string, wanted: number): number {
    const used = new Set([...this.#system.portsInUse(), ...(this.#options.routes?.reservedPorts() ?? [])]);
    // An import that is still installing has a port but no service yet.
    for (const { facts, place } of this.#journal.entries.values())
      if (facts.kind === 'running' && place !== null) used.add(place.port);
    for (let port = wanted; port < wanted + PORTS_TRIED; port++) {
      if (!used.has(port) && this.#sibling(serviceId, port) === null) return port;
    }
    return wanted;
  }

  async #import(spec: ServiceSpec, place: Place): Promise<Readonly<Record<string, string | number>>> {
    const { inventory, clock, serviceChanged, host } = this.#options;
    const { serviceId, volumeId, port } = place;
    this.#checkVolume(volumeId, spec);
    this.#checkClaims(spec.owner);
    this.#checkPort(serviceId, port, spec);
    inventory.createVolume(volumeId, spec.owner, clock.now(), spec.volume.sizeBytes);
    inventory.putService({
      id: serviceId,
      owner: spec.owner,
      hostname: spec.hostname,
      address: spec.address,
      port,
      volumeId,
      version: inventory.service(serviceId)?.version ?? null,
      resources: spec.resources,
      environment: spec.environment,
    });
    serviceChanged(serviceId);
    const { sizeBytes = null } = inventory.volume(volumeId) ?? {};
    const size = sizeBytes === null ? {} : { volumeBytes: sizeBytes };
    return { serviceId, volumeId, host, address: spec.address, port, ...size };
  }

  /** A recorded volume id is authoritative: it must be here and ours, and is never made anew. */
  #checkVolume(id: string, spec: ServiceSpec): void {
    const { inventory } = this.#options;
    if (!isId(id)) throw conflict(`"${id}" is not a valid volume ID on this host`);
    const record = inventory.volume(id);
    if (record && !sameOwner(record.owner, spec.owner)) {
      throw conflict(
        `volume ${id} belongs to ${record.owner.member} of another cluster (${record.owner.clusterUid})`,
      );
    }
    if (!record && inventory.volumeExists(id) && !this.#system.isEmpty(inventory.dataPath(id))) {
      throw conflict(`volume ${id} contains data but has no readable owner marker`);
    }
    if (!record && spec.volume.id !== null && !inventory.volumeExists(id)) {
      throw new BelayError('VolumeNotFound', `volume ${id} of ${spec.owner.member} is not on this host`, {
        retry: 'never',
        fix: 'Restore the volume on this host, or replace the member.',
      });
    }
  }

  /** Refuses a member that this host already has from another installation, or with another proof of ownership. */
  #checkClaims(owner: OwnerMarker): void {
    const rivals = [
      ...this.#options.inventory.services().map((record) => record.owner),
      ...this.#options.inventory.volumeIds().flatMap((id) => {
        const record = this.#options.inventory.volume(id);
        return record ? [record.owner] : [];
      }),
    ].filter((other) => other.clusterUid === owner.clusterUid && other.member === owner.member);
    if (rivals.some((other) => !sameOwner(other, owner))) {
      throw conflict(
        `${owner.member} of cluster ${owner.clusterUid} already exists on this host with a different ownership proof`,
      );
    }
  }

  // ── deploy ─────────────────────────────────────────────────────────────────────────────────────────────────────

  async #deploy({
    serviceId,
    spec,
    unlessPrimary = false,
    serving,
  }: Extract<HostOperation, { kind: 'deploy' }>): Promise<Readonly<Record<string, string | number>>> {
    const { inventory, executables, serviceChanged } = this.#options;
    const record = inventory.service(serviceId);
    if (!record) {
      throw new BelayError('ServiceNotFound', `service ${serviceId} is not on this host`, { retry: 'later' });
    }
    if (!sameOwner(record.owner, spec.owner))
      throw conflict(`service ${serviceId} belongs to another member`);
    await executables.find(spec.product, spec.version);
    this.#checkAge(record.volumeId, spec);
    this.#checkPort(serviceId, spec.port, spec);
    // An operation that is resumed may itself have replaced the process.
    const comparesProcess = serving !== undefined && record.version !== spec.version;
    await this.#options.check(serviceId, { unlessPrimary, ...(comparesProcess && { serving }) });
    inventory.putService({
      ...record,
      hostname: spec.hostname,
      address: spec.address,
      port: spec.port,
      version: spec.version,
      resources: spec.resources,
      environment: spec.environment,
    });
    serviceChanged(serviceId);
    return { serviceId, volumeId: record.volumeId, version: spec.version };
  }

  /** An older series must not open data that a newer one has served. The control plane may not know of that run yet. */
  #checkAge(volumeId: string, { version, owner }: ServiceSpec): void {
    const newest = this.#options.inventory.volume(volumeId)?.newestRun;
    if (newest === undefined || compareSeries(newest, version) <= 0) return;
    throw new BelayError(
      'DataIsNewer',
      `the data files of ${owner.member} have been opened by ${newest} and cannot be downgraded to ${version}`,
      {
        retry: 'never',
        fix: 'Set spec.version to the release series that last opened the data files.',
      },
    );
  }

  #checkPort(serviceId: string, port: number, { replacesServer }: ServiceSpec): void {
    if (replacesServer && this.#sibling(serviceId, port) === null) return;
    const by = this.#portUser(serviceId, port);
    if (by === null) return;
    throw new BelayError('PortTaken', `port ${port} is in use by ${by}`, {
      retry: 'later',
      fix: 'Stop the process that uses the port, or change spec.port.',
    });
  }

  /** Who else uses the port, in words; a sibling may be stopped just now and still owns its port. */
  #portUser(serviceId: string, port: number): string | null {
    const sibling = this.#sibling(serviceId, port);
    // The member's name may belong to another namespace.
    if (sibling) return `a member of cluster ${sibling.owner.clusterUid}`;
    if (this.#options.routes?.reservedPorts().includes(port)) return 'a public route';
    const listener = this.#system.listenerFor(port, this.#options.runningPid(serviceId));
    return listener.kind === 'other' ? listener.by : null;
  }

  #sibling(serviceId: string, port: number): ServiceRecord | null {
    const { inventory } = this.#options;
    return inventory.services().find((record) => record.id !== serviceId && record.port === port) ?? null;
  }

  // ── volumes ────────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * A volume here is a folder: growing it is a promise, which is given only while the disk has room for it. Nothing has to
   * run for it, and what runs does not notice.
   */
  async #growVolume({
    volumeId,
    clusterUid,
    member,
    sizeBytes,
  }: Extract<HostOperation, { kind: 'growVolume' }>): Promise<Readonly<Record<string, string | number>>> {
    const { inventory, space = readSpace } = this.#options;
    const record = inventory.volume(volumeId);
    if (!record || record.owner.clusterUid !== clusterUid || record.owner.member !== member)
      throw conflict(`volume ${volumeId} does not belong to ${member} of cluster ${clusterUid}`);
    const { sizeBytes: before = null } = record;
    if (before !== null && before >= sizeBytes) return { volumeId, volumeBytes: before };
    const path = inventory.dataPath(volumeId);
    const used = await this.#system.usedBytes(path);
    const free = space(path)?.freeBytes ?? 0;
    if (used + free < sizeBytes) {
      const has = `the volume of ${member} uses ${formatBytes(used)} and its disk has ${formatBytes(free)} free`;
      throw new BelayError('DiskFull', `${has}: not enough space for ${formatBytes(sizeBytes)}`, {
        retry: 'later',
      });
    }
    inventory.resizeVolume(volumeId, sizeBytes);
    return { volumeId, volumeBytes: sizeBytes };
  }

  // ── deletions ──────────────────────────────────────────────────────────────────────────────────────────────────

  async #deleteRuntime(
    serviceId: string,
    clusterUid: string,
  ): Promise<Readonly<Record<string, string | number>>> {
    const { inventory, stopService } = this.#options;
    const record = inventory.service(serviceId);
    if (!record) return { serviceId };
    if (record.owner.clusterUid !== clusterUid) {
      throw conflict(`service ${serviceId} belongs to another cluster (${record.owner.clusterUid})`);
    }
    await stopService(serviceId);
    await inventory.removeService(serviceId);
    return { serviceId, volumeId: record.volumeId };
  }

  /** Only by id, and only when the marker inside says the same owner. */
  async #deleteVolume({
    volumeId,
    clusterUid,
    member,
    preservation,
    fork,
  }: Extract<HostOperation, { kind: 'deleteVolume' }>): Promise<Readonly<Record<string, string | number>>> {
    const { inventory } = this.#options;
    if (!inventory.volumeExists(volumeId)) return { volumeId };
    const record = inventory.volume(volumeId);
    if (!record || record.owner.clusterUid !== clusterUid || record.owner.member !== member) {
      const whose = record
        ? `${record.owner.member} of cluster ${record.owner.clusterUid}`
        : 'an unknown owner';
      throw conflict(`volume ${volumeId} belongs to ${whose}, not to ${member} of cluster ${clusterUid}`);
    }
    const user = inventory.services().find((service) => service.volumeId === volumeId);
    if (user) {
      throw new BelayError('VolumeInUse', `volume ${volumeId} is used by service ${user.id}`, {
        retry: 'later',
      });
    }
    await this.#options.beforeVolumeDeletion?.(record, preservation, fork);
    await inventory.removeVolume(volumeId);
    return { volumeId };
  }
}

/** The cluster an operation is about. */
export const clusterOf = (operation: HostOperation): string =>
  operation.kind === 'import' || operation.kind === 'deploy'
    ? operation.spec.owner.clusterUid
    : operation.clusterUid;

function conflict(message: string): BelayError {
  return new BelayError('OwnershipConflict', message, {
    retry: 'never',
    fix: 'No data was changed. Move the existing data elsewhere, or place the member on another host.',
  });
}
