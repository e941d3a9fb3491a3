/**
 * A model of an agent's backup jobs. A snapshot takes the stages of the real one and puts its member under `fsyncLock`;
 * the rule for giving up that lock is the product's.
 */
import { voters } from '../../../simulator/src/member/config.ts';
import { reached } from '../../../simulator/src/member/optime.ts';
import { needOf } from '../../../src/agent/features/backup/snapshots/lockWatch.ts';
import { refusedHere } from '../../../src/agent/features/commands/localRefusals.ts';
import type { Clock } from '../../../src/base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { BackupInfo } from '../../../src/protocol/backupInfo.ts';
import type {
  BackupCommand,
  BackupFacts,
  BackupGoal,
  BackupJob,
  BackupJobReport,
} from '../../../src/protocol/backups.ts';
import type { CommandOutcome } from '../../../src/protocol/goalConfig.ts';
import type { SnapshotJob, SnapshotProgress } from '../../../src/protocol/snapshot.ts';
import { storageLocation } from '../../../src/protocol/storage.ts';
import type { StorageCommand, StorageResult } from '../../../src/protocol/storageCommands.ts';
import { done } from '../commands.ts';
import { mongodOf } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import type { Mongod } from '../mongod.ts';
import { peerStates } from '../observer.ts';

const WATCH_INTERVAL: Millis = 500;
const PERMISSION_LIMIT: Millis = 3 * MINUTE;

/** The one backup storage, which all hosts share. */
export class Storage {
  /** By directory, then by name. */
  readonly snapshots = new Map<string, Map<string, BackupInfo>>();
  /** By the id of the snapshot. */
  readonly files = new Map<string, Pick<Mongod['data'], 'log' | 'firstFcv' | 'vote'>>();
  /** The directory in PBM's config, by replica set id. */
  readonly configured = new Map<unknown, string>();

  run(command: StorageCommand): StorageResult {
    const stored = this.snapshots.get(storageLocation(command.storage));
    if (command.kind === 'purge') stored?.clear();
    if (command.kind === 'deleteBackup') stored?.delete(command.backup);
    return { ok: true, found: [{ prefix: '', backups: [...(stored?.values() ?? [])], ranges: [] }] };
  }
}

/** A member's backup goal and job journal, on its host's disk. */
export interface BackupRecord {
  goal: BackupGoal;
  readonly requests: Map<string, BackupJobReport>;
  readonly mayLock: Set<string>;
}

interface Options {
  readonly machine: Machine;
  readonly storage: Storage;
  readonly serviceId: string;
  /** Its timers stop when the agent crashes. */
  readonly clock: Clock;
  readonly changed: () => void;
}

export class MemberBackups {
  readonly #options: Options;

  /** Like the real agent, it releases a lock that its predecessor left. */
  constructor(options: Options) {
    this.#options = options;
    this.#mongod?.fsyncUnlock();
    for (const id of this.#record?.requests.keys() ?? [])
      this.#fail(id, 'the agent restarted during the job');
  }

  get #record(): BackupRecord | undefined {
    return this.#options.machine.disk.backups.get(this.#options.serviceId);
  }

  get #mongod(): Mongod | null {
    return mongodOf(this.#options.machine.runs.get(this.#options.serviceId));
  }

  get #setId(): unknown {
    return this.#mongod?.machine.config?.settings.replicaSetId;
  }

  get facts(): { readonly backup?: BackupFacts } {
    if (this.#record === undefined) return {};
    const { goal, requests } = this.#record;
    const storage = this.#options.storage.configured.get(this.#setId) ?? null;
    const pitr = { enabled: false, running: false, ranges: [] };
    const inventory = { storage, profiles: [], nodes: [], operations: [], backups: [], pitr };
    const pbm: BackupFacts = {
      goalVersion: goal.version,
      acknowledged: goal.version,
      agent: !goal.run ? 'stopped' : this.#mongod?.responds ? 'running' : 'starting',
      message: '',
      version: null,
      requests: [...requests.values()],
      inventory: this.#mongod?.writable ? inventory : null,
    };
    return { backup: pbm };
  }

  run(command: BackupCommand): CommandOutcome {
    const { machine, serviceId, changed } = this.#options;
    const record = this.#record;
    if (command.kind === 'setBackupGoal') {
      const { goal } = command;
      machine.write(machine.disk.backups, serviceId, {
        requests: new Map(),
        mayLock: new Set<string>(),
        ...record,
        goal,
      });
    } else if (record === undefined)
      return refusedHere('PbmNotEnabled', 'PBM is not enabled on this member', 'transient');
    else if (command.kind === 'allowSnapshotLock') record.mayLock.add(command.requestId);
    else this.#request(record, command);
    changed();
    return done();
  }

  #request(
    { requests }: BackupRecord,
    command: Extract<BackupCommand, { kind: 'startBackupJob' | 'cancelBackupJob' }>,
  ): void {
    const id = command.requestId;
    const known = requests.has(id);
    if (!known) requests.set(id, { id, state: 'running', startedAt: this.#options.clock.now(), message: '' });
    if (command.kind === 'cancelBackupJob') this.#update(id, { state: 'cancelled' });
    else if (!known) this.#start(id, command.job);
  }

  #start(id: string, job: BackupJob): void {
    const { machine, storage } = this.#options;
    if (job.kind !== 'snapshot') {
      this.#after(id, 500, () => {
        if (this.#mongod?.writable !== true) return this.#fail(id, 'the member is not primary');
        if (job.kind === 'configure') storage.configured.set(this.#setId, storageLocation(job.storage));
        this.#update(id, { state: 'succeeded' });
      });
      return;
    }
    this.#update(id, { name: job.name, ...at('copying') });
    this.#after(id, 500 + machine.rng.below(3 * SECOND), () => {
      this.#update(id, at('awaitingLock'));
      this.#until(
        id,
        () => this.#record?.mayLock.has(id) === true,
        () => this.#lock(id, job),
      );
    });
  }

  #lock(id: string, job: SnapshotJob): void {
    const { clock, machine } = this.#options;
    const mongod = this.#mongod;
    const need = this.#need(mongod, job);
    if (mongod === null || need !== null) {
      this.#fail(id, `not locked: ${need}`);
      return;
    }
    mongod.fsyncLock();
    this.#update(id, at('locked'));
    const until = clock.now() + SECOND + machine.rng.below(20 * SECOND);
    const watch = (): void => {
      const reason = this.#need(mongod, job);
      redirectFollowers(mongod);
      if (reason !== null) this.#fail(id, `given up: ${reason}`);
      else if (clock.now() < until) this.#after(id, WATCH_INTERVAL, watch);
      else this.#confirm(id, job, mongod);
    };
    watch();
  }

  #need(mongod: Mongod | null, { interrupts }: SnapshotJob): string | null {
    const config = mongod?.machine.config;
    if (!mongod?.responds || !config) return 'the member is not running';
    const hosts = voters(config).map(({ host }) => host);
    const members = peerStates(mongod, config).map(({ member: { host }, state }) => ({
      name: host,
      self: host === mongod.host,
      stateStr: state,
    }));
    const status = { members, writeMajorityCount: Math.floor(hosts.length / 2) + 1 };
    return needOf(status as unknown as Parameters<typeof needOf>[0], hosts, interrupts);
  }

  #confirm(id: string, job: SnapshotJob, mongod: Mongod): void {
    const backup = backupOf(job, mongod, this.#options);
    const lastWrite = mongod.data.last.op;
    const { log, firstFcv, vote } = mongod.data;
    this.#options.storage.files.set(job.name, { log: [...log], firstFcv, vote });
    mongod.fsyncUnlock();
    this.#update(id, at('confirming'));
    const { snapshots } = this.#options.storage;
    const directory = storageLocation(job.repository.storage);
    this.#until(
      id,
      () => lastWrite === null || reached(this.#mongod?.machine.committed.op ?? null, lastWrite),
      () => {
        snapshots.set(directory, (snapshots.get(directory) ?? new Map()).set(job.name, backup));
        this.#after(id, 2 * SECOND, () => this.#update(id, { state: 'succeeded', backup }));
      },
    );
  }

  #until(id: string, isReached: () => boolean, then: () => void, left: Millis = PERMISSION_LIMIT): void {
    this.#after(id, WATCH_INTERVAL, () => {
      if (isReached()) then();
      else if (left <= 0) this.#fail(id, 'the snapshot timed out');
      else this.#until(id, isReached, then, left - WATCH_INTERVAL);
    });
  }

  /** Continues the job later, unless it has ended. */
  #after(id: string, delay: Millis, next: () => void): void {
    const { clock } = this.#options;
    clock.at(clock.now() + delay, () => {
      if (this.#record?.requests.get(id)?.state === 'running') next();
    });
  }

  #fail(id: string, message: string): void {
    this.#update(id, { state: 'failed', message });
  }

  #update(id: string, change: Partial<BackupJobReport>): void {
    const requests = this.#record?.requests;
    const request = requests?.get(id);
    if (request?.state !== 'running') return;
    if (change.state !== undefined && request.progress?.stage === 'locked') this.#mongod?.fsyncUnlock();
    requests?.set(id, { ...request, ...change });
    this.#options.changed();
  }
}

const at = (stage: SnapshotProgress['stage']): Partial<BackupJobReport> => ({
  message: stage,
  progress: { stage, doneBytes: 0, totalBytes: 0 },
});

/** A secondary that replicates from the locked member would receive no writes. */
function redirectFollowers(locked: Mongod): void {
  const peers = (locked.machine.config?.members ?? []).flatMap(({ host }) => locked.peer(host) ?? []);
  const host = peers.find(({ writable }) => writable)?.host;
  for (const peer of peers)
    if (host !== undefined && host !== locked.host && peer.syncSource === locked.host)
      peer.command({ kind: 'syncFrom', host }, () => {});
}

function backupOf({ name, source }: SnapshotJob, { data, options }: Mongod, host: Options): BackupInfo {
  const now = host.clock.now();
  const { s: seconds = 0, i: increment = 0, t: term = 0 } = data.last.op ?? {};
  const common = {
    name,
    startedAt: now,
    finishedAt: now,
    mongodbVersion: options.version,
    fcv: data.fcv ?? '',
  };
  return {
    ...common,
    type: 'snapshot',
    state: 'succeeded',
    sizeBytes: 1,
    restoreTo: seconds * SECOND,
    replicaSets: [{ name: options.setName, configServer: false }],
    snapshot: {
      ...common,
      id: name,
      path: '/data',
      lastWrite: { seconds, increment, term },
      replicaSet: options.setName,
      member: host.machine.disk.services.get(host.serviceId)?.owner.member ?? '',
      source,
      restoredBytes: 1,
      addedBytes: 1,
      lockedMillis: 1,
    },
  };
}
