/** One database and one backup under the production engine, with a control plane that crashes around its writes and commands. */
import { HOUR, MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import { type MongoDBStatus, validate } from '../../../src/model/index.ts';
import type { Restore } from '../../../src/model/kinds/restore.ts';
import { watchStatus } from '../checkers/status/index.ts';
import { FaultInjector } from '../faultInjector.ts';
import { drawRates } from '../faults.ts';
import { clusterNamed, objectsOf } from '../groundTruth.ts';
import { NEWEST } from '../scenario.ts';
import { Simulation } from '../simulation.ts';
import { BEGIN } from '../timeline.ts';
import { PbmModel } from './pbm.ts';

type Fields = Readonly<Record<string, unknown>>;

export const POINT_IN_TIME = new Date(BEGIN - MINUTE).toISOString();
const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 2,
  maintenance: { interruption: 'Allowed' },
};

export class RestoreRun {
  readonly sim: Simulation;
  readonly pbm: PbmModel;
  /** The kinds of the steps whose intents were stored, in order. */
  readonly steps: string[] = [];
  #crashing = false;

  constructor(seed: number) {
    const hosts = ['h1', 'h2', 'h3'].map((name) => ({ name, versions: [NEWEST] }));
    const faultModel = (sim: Simulation): FaultInjector => {
      const rng = sim.rng.fork('crashes');
      return Object.assign(new FaultInjector(sim, drawRates(rng)), {
        faultsEnded: true,
        crashAfter: () => (this.#crashing ? 1 + rng.below(20) : null),
        planeDied: () => sim.timeline.after(100, () => sim.planes[0]?.start()),
      });
    };
    this.sim = new Simulation({ seed, hosts, planes: 1, faultModel });
    watchStatus(this.sim);
    this.pbm = new PbmModel(this.sim);
    this.sim.watch({
      committed: (_, { intents = [] }) => {
        this.steps.push(...intents.map(({ step }) => step));
        this.#checkReady();
        this.#checkFailure();
      },
    });
  }

  /** Drills and the command line report the first message of a failed clone. */
  #checkFailure(): void {
    const { phase, message = '', conditions = [] } = this.status ?? {};
    const failed = phase === 'Failed' && conditions.some(({ reason }) => reason === 'RestoreFailed');
    if (failed && !message.includes(' failed: ')) this.pbm.violations.push(`no cause in: ${message}`);
  }

  #checkReady(): void {
    if (this.status?.phase !== 'Ready') return;
    const {
      live: { data, foreignUsers },
      violations,
    } = this.pbm;
    const isClone = (this.database.spec as Fields)['dataSource'] !== undefined;
    if (data !== 'restored' && (data !== 'current' || isClone)) violations.push(`Ready with ${data} data`);
    if (foreignUsers.size > 0) violations.push("Ready with the backup's system users");
  }

  get database(): StoredObject {
    return clusterNamed(this.sim, 'orders') as StoredObject;
  }

  get status(): MongoDBStatus | null {
    return (clusterNamed(this.sim, 'orders')?.status ?? null) as MongoDBStatus | null;
  }

  get restores(): readonly Restore['status'][] {
    return objectsOf(this.sim, 'Restore').map(({ status }) => status as Restore['status']);
  }

  /** How many directories are set aside on all hosts. */
  get setAside(): number {
    return [...this.sim.machines.values()].flatMap(({ disk }) =>
      [...disk.volumes.values()].flatMap(({ setAside = [] }) => [...setAside]),
    ).length;
  }

  async idle(millis: Millis): Promise<void> {
    await this.sim.timeline.run(this.sim.timeline.now + millis);
    if (this.sim.trace.violation !== null) throw this.sim.trace.violation;
  }

  /** Restores, and returns the status as soon as it has ended. */
  async restored(spec: Fields = {}): Promise<Restore['status']> {
    await this.restore(spec);
    await this.until(() => this.restores.at(-1)?.finishedAt !== undefined, HOUR);
    return this.restores.at(-1);
  }

  ready(): Promise<void> {
    return this.until(
      () =>
        this.status?.phase === 'Ready' &&
        this.status.observedGeneration === this.database.metadata.generation,
    );
  }

  get locks(): readonly string[] {
    return this.sim.planes[0]?.gate?.holds('') ?? [];
  }

  create(kind: string, name: string, spec: Fields): Promise<StoredObject> {
    const { object, problems } = validate(
      { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec },
      { readOnlyKinds: true },
    );
    if (object === undefined) throw new Error(JSON.stringify(problems));
    return this.sim.userStore.create({ kind, namespace: 'default', name, spec: object.spec });
  }

  async change(fields: Fields): Promise<void> {
    const spec = { ...(this.database.spec as Fields), ...fields };
    await this.sim.userStore.update({ kind: 'MongoDB', namespace: 'default', name: 'orders' }, { spec });
  }

  /** Creates the Backup `nightly` of a database that no longer exists, and the database `orders`. */
  async setUp({ sharded = false, type = 'logical', spec = {} } = {}): Promise<this> {
    await this.create('BackupStorage', 'disk', { type: 'Filesystem', path: '/backups' });
    const { metadata } = await this.create('Backup', 'nightly', {
      mongodbResourceRef: { name: 'old' },
      type,
    });
    const shape = sharded ? SHARDED : { type: 'ReplicaSet', members: 3 };
    const replicaSets = sharded
      ? [
          { name: 'old-cfg', role: 'configServer' },
          { name: 'old-s0', role: 'shardServer', shardIndex: 0 },
        ]
      : [{ name: 'old', role: 'replicaSet' }];
    const value = {
      state: 'Succeeded',
      source: { uid: 'gone', name: 'old', type: shape.type, replicaSets },
      storage: 'disk',
      prefix: 'default/old-0123abcd',
      pbmName: 'snapshot',
      restoreTo: new Date(BEGIN - HOUR).toISOString(),
      restorableUntil: new Date(BEGIN).toISOString(),
      mongodbVersion: NEWEST,
      featureCompatibilityVersion: '8.0',
    };
    await this.sim.userStore.commit({
      status: [{ key: { kind: 'Backup', namespace: 'default', name: 'nightly' }, uid: metadata.uid, value }],
    });
    this.sim.planes[0]?.start();
    // Members are spread over the hosts that have connected.
    await this.idle(10 * SECOND);
    await this.create('MongoDB', 'orders', { ...shape, version: NEWEST, ...spec });
    await this.create('MongoDBUser', 'app', {
      username: 'app',
      mongodbResourceRef: { name: 'orders' },
      roles: [{ name: 'read', db: 'shop' }],
    });
    await this.until(() => this.status?.phase === 'Ready' || this.steps.includes('queueClone'));
    return this;
  }

  async restore(spec: Fields = {}): Promise<void> {
    await this.create('Restore', `restore-${this.restores.length}`, {
      mongodbResourceRef: { name: 'orders' },
      ...('undo' in spec ? {} : { backup: 'nightly' }),
      ...spec,
    });
  }

  /** Until `finish`: the control plane keeps crashing, messages are lost, and an agent and a mongod are killed once each. */
  startFaults(): void {
    const { planes, timeline, machines, listening } = this.sim;
    const rng = this.sim.rng.fork('faults');
    this.#crashing = true;
    this.pbm.lossRate = 0.1;
    planes[0]?.kill('before the restore');
    const machine = rng.pick([...machines.values()]);
    const at = rng.below(40 * SECOND);
    timeline.after(at, () => machine.crashAgent());
    timeline.after(at + 3 * SECOND, () => machine.startAgent());
    timeline.after(rng.below(40 * SECOND), () => rng.pick([...listening.values()]).kill());
  }

  /** Runs until every Restore has ended and the cleanup is over. */
  async finish(): Promise<void> {
    await this.until(() => this.restores.length > 0 && this.restores.every((status) => status?.finishedAt));
    this.#crashing = false;
    this.sim.planes[0]?.spare();
    await this.until(
      () =>
        this.status?.conditions.some((c) => c.type === 'Progressing' && c.status === 'False') === true &&
        this.locks.length === 0,
    );
  }

  async until(reached: () => boolean, limit: Millis = 20 * MINUTE): Promise<void> {
    const { timeline, trace } = this.sim;
    await timeline.run(timeline.now + limit, () => trace.violation === null && !reached());
    if (trace.violation !== null) throw trace.violation;
    if (!reached()) throw new Error(`not reached: ${reached}\n${trace.lines.slice(-25).join('\n')}`);
  }
}
