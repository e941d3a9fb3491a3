/** One host: what lies on its disk, what runs on it, and the agent that looks after both. */
import type { ServiceRecord, VolumeRecord } from '../../src/agent/host/inventory.ts';
import type { Entry } from '../../src/agent/host/operationJournal.ts';
import type { RunRecord } from '../../src/agent/process/supervisor.ts';
import { BelayError } from '../../src/base/error.ts';
import type { Rng } from '../../src/base/rng.ts';
import { GIB } from '../../src/base/units.ts';
import type { HostFacts, MemberFacts, MemberGoalConfig } from '../../src/mongodb/plan/index.ts';
import { Agent, type AgentOutside } from './agent.ts';
import type { DataFolder } from './data.ts';
import type { Mongod, Neighbourhood } from './mongod.ts';
import type { Router } from './router.ts';

/** A volume's owner marker and its data. */
export interface Volume extends VolumeRecord {
  replicaSetId: string | null;
  newestRun?: string;
  readonly setAside?: Map<number, DataFolder>;
  readonly data: DataFolder;
}

/** What survives everything but the disk's own end. */
export interface HostDisk {
  readonly services: Map<string, ServiceRecord>;
  readonly volumes: Map<string, Volume>;
  readonly snapshots: Map<string, MemberGoalConfig>;
  readonly operations: Map<string, Entry>;
  readonly runRecords: Map<string, RunRecord>;
  /** Newest epoch seen per lease (S9). */
  epochs: Readonly<Record<string, number>>;
}

/** A database process or a router, and the certificate that it presents. */
export interface Run {
  readonly process: Mongod | Router;
  certificate: MemberFacts['certificate'];
}

export interface MachineOptions {
  readonly name: string;
  readonly versions: readonly string[];
  readonly near: Neighbourhood;
  readonly rng: Rng;
  readonly outside: AgentOutside;
}

/** See the head of this file. */
export class Machine {
  readonly name: string;
  readonly address: string;
  readonly near: Neighbourhood;
  readonly rng: Rng;
  readonly disk: HostDisk = {
    services: new Map(),
    volumes: new Map(),
    snapshots: new Map(),
    operations: new Map(),
    runRecords: new Map(),
    epochs: {},
  };
  readonly runs = new Map<string, Run>();
  versions: readonly string[];
  diskFull = false;
  up = true;
  agent: Agent | null;
  readonly #outside: AgentOutside;
  #ids = 0;

  constructor(options: MachineOptions) {
    this.name = options.name;
    this.address = `${options.name}.test`;
    this.versions = options.versions;
    this.near = options.near;
    this.rng = options.rng;
    this.#outside = options.outside;
    this.agent = new Agent(this, options.outside);
  }

  newId(prefix: string): string {
    this.#ids++;
    return `${prefix}-${this.name}-${this.#ids}`;
  }

  /** Writes to a table of the disk, unless the disk is full. */
  write<T>(table: Map<string, T>, id: string, value: T): void {
    if (this.diskFull) throw new BelayError('DiskFull', 'no space left on device');
    table.set(id, value);
  }

  removeService(id: string): void {
    for (const table of [this.disk.services, this.disk.snapshots, this.disk.runRecords]) table.delete(id);
  }

  get facts(): HostFacts {
    return {
      name: this.name,
      address: this.address,
      agentVersion: '0',
      features: ['adoption'],
      os: 'linux',
      cpus: 8,
      // Memory is not simulated.
      memoryBytes: 0,
      diskTotalBytes: 100 * GIB,
      diskFreeBytes: this.diskFull ? 0 : 90 * GIB,
      fingerprint: this.name,
      executables: { mongod: this.versions, mongos: this.versions },
      labels: {},
    };
  }

  crashAgent(): void {
    this.agent?.die();
    this.agent = null;
  }

  startAgent(): void {
    if (this.up && this.agent === null) this.agent = new Agent(this, this.#outside);
  }

  /** The power goes: agent and databases with it. */
  crash(): void {
    this.up = false;
    this.crashAgent();
    for (const run of [...this.runs.values()]) run.process.kill('SIGKILL');
    this.runs.clear();
  }

  boot(): void {
    this.up = true;
    this.startAgent();
  }
}
