/** The production engine adopts a simulated replica set under a majority writer. The checks read the servers. */

import { NO_TERM, type ReplicaSetConfig, voters } from '../../../simulator/src/member/config.ts';
import { secret } from '../../../src/base/secret.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import { isOperationOver, type MongoDBStatus, type Operation, validate } from '../../../src/model/index.ts';
import { namedSecret } from '../../../src/mongodb/effects/core/names.ts';
import type { ConfigMember } from '../../../src/protocol/facts.ts';
import { taskOf } from '../../support/maintenance/tasks.ts';
import { watchStatus } from '../checkers/status/index.ts';
import { inflict } from '../damage/inflict.ts';
import { DataDirectory } from '../data.ts';
import { FaultInjector } from '../faultInjector.ts';
import { drawRates } from '../faults.ts';
import { clusterNamed } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import { Mongod } from '../mongod.ts';
import { plainConfig } from '../observer.ts';
import { NEWEST } from '../scenario.ts';
import { CANARY, SimulatedSecrets } from '../secrets.ts';
import { Simulation } from '../simulation.ts';

type Fields = Readonly<Record<string, unknown>>;

const KEY = `${CANARY}OldKey`;
const DATABASE = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
/** Within this time Belay cannot know of a failure, or may have sent its command before it. */
const DETECTION_TIME: Millis = 15 * SECOND;

export class AdoptionRun {
  readonly sim: Simulation;
  /** The processes that Belay does not run. */
  readonly old: Mongod[] = [];
  readonly violations: string[] = [];
  /** The kinds of the steps whose intents were stored, in order. */
  readonly steps: string[] = [];
  /** The lowest number of votes in any configuration. */
  fewestVotes = Number.POSITIVE_INFINITY;
  readonly #acknowledged: number[] = [];
  readonly #diedAt = new Map<string, Millis>();
  #newest: ReplicaSetConfig | null = null;
  #faulty = false;
  #operations = 0;

  constructor(seed: number) {
    const hosts = ['h1', 'h2', 'h3'].map((name) => ({ name, versions: [NEWEST] }));
    const faultModel = (sim: Simulation): FaultInjector => {
      const rng = sim.rng.fork('faults');
      const happens = (): boolean => this.#faulty && rng.chance(0.05);
      return Object.assign(new FaultInjector(sim, drawRates(rng)), {
        faultsEnded: true,
        crashAfter: () => (this.#faulty ? 2 + rng.below(20) : null),
        planeDied: () => sim.timeline.after(100, () => sim.planes[0]?.start()),
        request: () => ({ requestLost: happens(), answerLost: happens(), doubled: happens(), heldMillis: 0 }),
      });
    };
    this.sim = new Simulation({ seed, hosts, planes: 1, faultModel });
    watchStatus(this.sim);
    this.sim.watch({
      committed: (_, { intents = [] }) => void this.steps.push(...intents.map(({ step }) => step)),
      member: (mongod, outputs) => {
        if (mongod.phase === 'gone') this.#diedAt.set(mongod.host, this.sim.timeline.now);
        for (const output of outputs) if (output.kind === 'saveConfig') this.#checkConfig(output.config);
      },
    });
  }

  #checkConfig(config: ReplicaSetConfig): void {
    const before = this.#newest;
    if (before !== null && config.version <= before.version) return;
    this.#newest = config;
    const [was, is] = [before ?? config, config].map((one) => voters(one).map(({ host }) => host)) as [
      string[],
      string[],
    ];
    const { listening, timeline } = this.sim;
    const works = (host: string): boolean =>
      /PRIMARY|SECONDARY|ARBITER/.test(listening.get(host)?.state ?? '') ||
      timeline.now - (this.#diedAt.get(host) ?? 0) < DETECTION_TIME;
    const changed = [...was, ...is].filter((host) => was.includes(host) !== is.includes(host));
    const rejoins = (host: string): boolean => config.members.some((m) => m.host === host && m.arbiterOnly);
    const report = (problem: string): void =>
      void this.violations.push(`version ${config.version}: ${problem}`);
    this.fewestVotes = Math.min(this.fewestVotes, is.length);
    if (before !== null && config.term === NO_TERM) report('forced');
    if (changed.length > 1) report(`${changed.join(', ')} change their votes at once`);
    if (changed.length > 0 && is.filter((host) => works(host) || rejoins(host)).length <= is.length / 2)
      report('no working majority');
  }

  get primary(): Mongod | undefined {
    return [...this.sim.listening.values()]
      .filter((m) => m.writable)
      .sort((a, b) => b.machine.term - a.machine.term)[0];
  }

  get members(): readonly ConfigMember[] {
    const config = this.primary?.machine.config;
    return config ? plainConfig(config).members.toSorted((a, b) => a._id - b._id) : [];
  }

  get status(): MongoDBStatus | null {
    return (clusterNamed(this.sim, 'orders')?.status ?? null) as MongoDBStatus | null;
  }

  get lostWrites(): readonly number[] {
    return this.#acknowledged.filter((id) => this.primary?.data.writes.has(id) !== true);
  }

  /** Starts the old member, or starts it again on its data. */
  startOld(index: number): void {
    const { env } = this.sim.machines.get('h1') as Machine;
    const options = {
      place: `old${index}`,
      address: `old${index}.test`,
      port: 27017,
      setName: 'rs0',
      configServer: false,
      version: NEWEST,
      data: this.old[index]?.data ?? new DataDirectory(),
      keyFile: KEY,
      tlsMode: 'disabled',
      caPem: '',
      refuses: null,
      certificateExpired: () => false,
      startMillis: 100,
      exited: () => {},
      changed: () => {},
    } as const;
    this.old[index] = new Mongod(env, options, index);
  }

  /** Builds the replica set with a user that has the name of a system user, and starts the writer and Belay. */
  async setUp(entries: readonly Fields[]): Promise<this> {
    for (const index of entries.keys()) this.startOld(index);
    await this.idle(SECOND);
    const members = entries.map((entry, i) => ({ _id: i, host: this.old[i]?.host, ...entry }));
    this.old[0]?.command(
      { kind: 'initiate', document: { _id: 'rs0', members }, newSetId: 'f'.repeat(24) },
      () => {},
    );
    await this.idle(MINUTE);
    this.primary?.write(
      { kind: 'user', user: { name: 'admin.backup', password: 'own', roles: [] } },
      null,
      () => {},
    );
    this.#write(1);
    const secrets = new SimulatedSecrets(this.sim.userStore, new Map());
    await secrets.put(namedSecret('default', 'old-key', 'keyfile'), secret(KEY));
    this.sim.planes[0]?.start();
    await this.idle(10 * SECOND);
    return this;
  }

  #write(id: number): void {
    const { timeline } = this.sim;
    this.primary?.write({ kind: 'write', id }, timeline.now + 10 * SECOND, ({ kind }) => {
      if (kind === 'done') this.#acknowledged.push(id);
    });
    timeline.after(700, () => this.#write(id + 1));
  }

  adopt(spec: Fields, adoption: Fields = {}): Promise<void> {
    return this.#create('MongoDB', 'orders', {
      type: 'ReplicaSet',
      version: NEWEST,
      replicaSetName: 'rs0',
      security: { tls: { mode: 'disabled' } },
      maintenance: { interruption: 'Allowed' },
      adoption: {
        seeds: this.old.map(({ host }) => host),
        keyFileSecretRef: { name: 'old-key' },
        ...adoption,
      },
      ...spec,
    });
  }

  operate(type: string, fields: Fields = {}): Promise<void> {
    return this.#create('Operation', `operation-${++this.#operations}`, {
      type,
      mongodbResourceRef: { name: 'orders' },
      ...fields,
    });
  }

  wipe(member: string): void {
    const uid = clusterNamed(this.sim, 'orders')?.metadata.uid ?? '';
    inflict(this.sim, uid, { kind: 'volumeWiped', extent: 'all', first: 0 }, [member]);
  }

  /** Waits for the end of the last operation. */
  async result(): Promise<string> {
    const key = { kind: 'Operation', namespace: 'default', name: `operation-${this.#operations}` };
    for (let turn = 0; turn < 240; turn++) {
      await this.idle(10 * SECOND);
      const status = (await this.sim.userStore.get(key))?.status as Operation['status'];
      if (isOperationOver(status?.state)) return `${status?.state}: ${status?.message}`;
    }
    throw new Error(`${key.name} has not ended: ${this.status?.message}`);
  }

  async declareLost(name: string): Promise<void> {
    const key = { kind: 'Host', namespace: 'default', name };
    const { object } = validate({
      apiVersion: 'belay.dev/v1',
      kind: 'Host',
      metadata: { name },
      spec: { lost: true },
    });
    const { userStore } = this.sim;
    const change = { spec: object?.spec };
    await ((await userStore.get(key)) === null
      ? userStore.create({ ...key, ...change })
      : userStore.update(key, change));
  }

  async delete(): Promise<void> {
    await this.sim.userStore.update(DATABASE, { delete: true });
    await this.until(() => clusterNamed(this.sim, 'orders') === null);
  }

  async #create(kind: string, name: string, spec: Fields): Promise<void> {
    const document = { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec };
    const { object, problems } = validate(document, { readOnlyKinds: true });
    if (object === undefined) throw new Error(JSON.stringify(problems));
    await this.sim.userStore.create({ kind, namespace: 'default', name, spec: object.spec });
  }

  /** The control plane keeps crashing around its writes and commands, and messages are lost or duplicated. */
  startFaults(): void {
    this.#faulty = true;
    this.sim.planes[0]?.kill('before the adoption');
  }

  /** Asks for a strong lock on a host, and says whether it was granted. A refused task is dropped. */
  async lock(host: string): Promise<boolean> {
    const gate = this.sim.planes[0]?.gate;
    const action = { type: 'lock', scope: { kind: 'host', host }, duration: HOUR } as const;
    let granted: boolean | undefined;
    void gate?.create(taskOf(host, [[action]]), undefined).then(async () => {
      const held = gate.hostHolderOf(host) !== null;
      if (!held) await gate.drop(host);
      granted = held;
    });
    this.sim.timeline.hasPromises = true;
    await this.until(() => granted !== undefined);
    return granted === true;
  }

  async unlock(host: string): Promise<void> {
    void this.sim.planes[0]?.gate?.drop(host);
    await this.idle(20 * SECOND);
  }

  change(fields: Fields): Promise<unknown> {
    const spec = { ...(clusterNamed(this.sim, 'orders')?.spec as Fields), ...fields };
    return this.sim.userStore.update(DATABASE, { spec });
  }

  atStage(stage: string): Promise<void> {
    return this.until(() => this.status?.adoption?.stage === stage);
  }

  idle(millis: Millis): Promise<unknown> {
    return this.sim.timeline.run(this.sim.timeline.now + millis);
  }

  async until(reached: () => boolean): Promise<void> {
    const { timeline, trace } = this.sim;
    await timeline.run(timeline.now + 40 * MINUTE, () => trace.violation === null && !reached());
    if (trace.violation !== null) throw trace.violation;
    if (!reached())
      throw new Error(
        `not reached: ${reached}: ${this.status?.message}\n${trace.lines.slice(-25).join('\n')}`,
      );
  }
}
