/** Backups that hold the simulated writes, and PBM jobs that fail when the members under them do. */

import { reached } from '../../../simulator/src/member/optime.ts';
import { BelayError } from '../../../src/base/error.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Agents, MemberRef } from '../../../src/channel/agents.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import type { BackupInfo } from '../../../src/protocol/backupInfo.ts';
import {
  type BackupCommand,
  type BackupFacts,
  type BackupGoal,
  type BackupJob,
  type BackupJobReport,
  isBackupCommand,
} from '../../../src/protocol/backups.ts';
import type { CommandOutcome, MemberCommand } from '../../../src/protocol/goalConfig.ts';
import { storageLocation } from '../../../src/protocol/storage.ts';
import { done, noServer } from '../commands.ts';
import { mongodOf, objectsOf, primaryOf, setsOf } from '../groundTruth.ts';
import type { Mongod } from '../mongod.ts';
import { NEWEST } from '../scenario.ts';
import type { Simulation } from '../simulation.ts';

export const TRANSFER_TIME: Millis = 8 * SECOND;

interface Sidecar {
  goal: BackupGoal;
  readonly requests: Map<string, BackupJobReport>;
}

interface StoredBackup {
  readonly metadata: BackupInfo;
  /** By replica set, in the order of `setsOf`. */
  readonly writes: readonly (readonly number[])[];
}

type Result = Partial<BackupJobReport> & Pick<BackupJobReport, 'state'>;

/** Commands that need a responding server and change nothing that is simulated. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  'suspendUsers',
  'setWriteBlock',
  'clearPbmConfig',
  'dropData',
  'restoreConfigSettings',
  'restoreClusterSettings',
  'checkRestore',
]);

export class Backups {
  readonly stored = new Map<string, StoredBackup>();
  readonly #sim: Simulation;
  readonly #sidecars = new Map<string, Sidecar>();
  /** PBM keeps its config in the database, so it is lost with the replica set. By replica set id. */
  readonly #storages = new Map<unknown, string>();

  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.wrapAgents = (agents) => this.#wrap(agents);
  }

  #wrap(agents: Agents): Agents {
    const added: Partial<Agents> = {
      member: (ref) => {
        const [report, pbm] = [agents.member(ref), this.#facts(ref)];
        return report && pbm ? { ...report, facts: { ...report.facts, backup: pbm } } : report;
      },
      storage: async () => ({
        ok: true,
        found: [{ prefix: '', backups: this.#listed, ranges: [] }],
        namespaces: [],
      }),
      run: async (ref, command, options) => {
        if (!isBackupCommand(command) && !WITHOUT_EFFECT.has(command.kind))
          return agents.run(ref, command, options);
        if (!this.#sim.machines.get(ref.host)?.agent)
          throw new BelayError('AgentNotConnected', `${ref.host} is not connected`);
        return this.#run(ref, command);
      },
    };
    return new Proxy(agents, { get: (_, name: keyof Agents) => added[name] ?? agents[name]?.bind(agents) });
  }

  get #listed(): readonly BackupInfo[] {
    return [...this.stored.values()].map(({ metadata }) => metadata).reverse();
  }

  /** An agent stops and forgets PBM when it switches data directories. */
  #sidecarKey({ host, serviceId }: MemberRef): string {
    return `${serviceId}/${this.#sim.machines.get(host)?.disk.goalConfigs.get(serviceId)?.data?.epoch}`;
  }

  #mongodAt({ host, serviceId }: MemberRef): Mongod | null {
    return mongodOf(this.#sim.machines.get(host)?.runs.get(serviceId));
  }

  #facts(ref: MemberRef): BackupFacts | undefined {
    const sidecar = this.#sidecars.get(this.#sidecarKey(ref));
    if (sidecar === undefined) return undefined;
    const { version, run } = sidecar.goal;
    const mongod = this.#mongodAt(ref);
    const storage = this.#storages.get(setIdOf(mongod)) ?? null;
    const backups = storage === null ? [] : this.#listed;
    const pitr = { enabled: false, running: false, ranges: [] };
    return {
      goalVersion: version,
      acknowledged: version,
      agent: !run ? 'stopped' : mongod?.responds ? 'running' : 'starting',
      message: '',
      version: null,
      requests: [...sidecar.requests.values()],
      inventory: mongod?.writable
        ? { storage, profiles: [], nodes: [], operations: [], backups, pitr }
        : null,
    };
  }

  #run(ref: MemberRef, command: MemberCommand): CommandOutcome {
    const machine = this.#sim.machines.get(ref.host);
    if (!isBackupCommand(command)) {
      const process = machine?.runs.get(ref.serviceId)?.process;
      const isServing = (process?.kind === 'router' ? process.configPrimary() : process)?.writable;
      return isServing
        ? { kind: 'done', result: { cluster: {}, differences: [], warnings: [] } }
        : noServer();
    }
    if (machine?.diskFull) throw new BelayError('DiskFull', 'no space left on device');
    this.#accept(ref, command);
    return done();
  }

  #accept(ref: MemberRef, command: BackupCommand): void {
    const requests =
      this.#sidecars.get(this.#sidecarKey(ref))?.requests ?? new Map<string, BackupJobReport>();
    if (command.kind === 'setBackupGoal') {
      this.#sidecars.set(this.#sidecarKey(ref), { goal: command.goal, requests });
      return;
    }
    const { timeline } = this.#sim;
    const id = command.requestId;
    const request: BackupJobReport = requests.get(id) ?? {
      id,
      state: 'running',
      startedAt: timeline.now,
      message: '',
    };
    if (command.kind === 'cancelBackupJob' && request.state === 'running')
      requests.set(id, { ...request, state: 'cancelled' });
    if (command.kind !== 'startBackupJob' || requests.has(id)) return;
    requests.set(id, request);
    const { job } = command;
    const finish = this.#start(job);
    timeline.after(job.kind === 'backup' || job.kind === 'restore' ? TRANSFER_TIME : 500, () => {
      if (requests.get(id)?.state !== 'running') return;
      const result = finish();
      this.#sim.log('PBM', `${job.kind} ${result.state}`);
      requests.set(id, { ...request, message: result.state, ...result });
    });
  }

  /** Returns the function that ends the job. An interrupted restore leaves half of the data. */
  #start(job: BackupJob): () => Result {
    const sim = this.#sim;
    const sets = setsOf(objectsOf(sim, 'MongoDB')[0] as StoredObject);
    const primaries = sets.flatMap((set) => primaryOf(sim, set) ?? []);
    if (primaries.length < sets.length) return () => ({ state: 'failed' });
    const name = new Date(sim.timeline.now).toISOString();
    const load = (half: number): void => {
      if (job.kind !== 'restore') return;
      for (const [i, primary] of primaries.entries())
        for (const id of this.stored.get(job.backup)?.writes[i] ?? [])
          if (id % 2 === half) primary.write({ kind: 'write', id }, null, () => {});
    };
    load(0);
    sim.timeline.after(TRANSFER_TIME / 2, () => load(1));
    const terms = primaries.map(({ machine }) => machine.term);
    return () => {
      if (job.kind === 'restore' && primaries.some(({ frozen }) => frozen)) return { state: 'unknown', name };
      const stayed = primaries.every(({ writable, machine }, i) => writable && machine.term === terms[i]);
      if (!stayed) return { state: 'failed', name };
      if (job.kind === 'configure')
        this.#storages.set(setIdOf(primaries[0] ?? null), storageLocation(job.storage));
      if (job.kind === 'backup') return { state: 'succeeded', name, backup: this.#store(name, primaries) };
      const replicated = primaries.every(
        (primary) => committedWrites(primary).length >= primary.data.writes.size,
      );
      return { state: job.kind !== 'restore' || replicated ? 'succeeded' : 'failed', name };
    };
  }

  #store(name: string, primaries: readonly Mongod[]): BackupInfo {
    const { now } = this.#sim.timeline;
    const metadata: BackupInfo = {
      name,
      type: 'logical',
      state: 'succeeded',
      sizeBytes: 1,
      startedAt: now - TRANSFER_TIME,
      finishedAt: now,
      restoreTo: Math.max(...primaries.map(({ machine }) => machine.committed.wall)),
      mongodbVersion: NEWEST,
      fcv: '8.0',
      replicaSets: primaries.map(({ options }) => ({
        name: options.setName,
        configServer: options.configServer,
      })),
    };
    this.stored.set(name, { metadata, writes: primaries.map(committedWrites) });
    return metadata;
  }
}

const setIdOf = (mongod: Mongod | null): unknown => mongod?.machine.config?.settings.replicaSetId;

const committedWrites = ({ data, machine }: Mongod): readonly number[] =>
  data.log.flatMap(({ op, change }) =>
    change.kind === 'write' && reached(machine.committed.op, op) ? change.id : [],
  );
