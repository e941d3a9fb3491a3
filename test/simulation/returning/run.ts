/** A replica set is forced to continue without a site. That site and old volumes then return in any order, while other members are down. */
import type { Rng } from '../../../src/base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { textAt } from '../../../src/model/schema/paths.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import { CHECKERS } from '../checkers/index.ts';
import { Administrator, DATABASE } from '../damage/administrator.ts';
import type { DataDirectory } from '../data.ts';
import { FaultInjector } from '../faultInjector.ts';
import { drawRates, shuffled } from '../faults.ts';
import { clusterNamed, membersOf, objectsOf, primaryOf, type TrueMember } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import type { RunContext } from '../runContext.ts';
import { NEWEST } from '../scenario.ts';
import { Simulation } from '../simulation.ts';
import type { SeedResult } from '../threads.ts';
import { BEGIN } from '../timeline.ts';
import { Histories } from './histories.ts';
import { type Image, putBack, takeImage } from './images.ts';

const HOSTS = ['h1', 'h2', 'h3', 'h4', 'h5', 'h6', 'h7', 'h8', 'h9'];
const RECOVERY_LIMIT: Millis = 25 * MINUTE;
const STAYS_READY: Millis = MINUTE;
const INVARIANTS = ['S8', 'S9', 'S10', 'L3'];

export async function runReturning(seed: number): Promise<SeedResult> {
  const run = new ReturningRun(seed);
  await run.play();
  const { trace, timeline } = run.sim;
  const { digest, violation, lines } = trace;
  return { scenario: { seed }, digest, violation, lines, millis: timeline.now - BEGIN, blocks: [] };
}

const dataOf = ({ machine, record }: TrueMember): readonly DataDirectory[] =>
  [machine.disk.volumes.get(record.volumeId)?.data ?? []].flat();

class ReturningRun {
  readonly sim: Simulation;
  readonly #rng: Rng;
  readonly #user: Administrator;
  readonly #images: Image[] = [];
  /** By host, what ends its separation from the others. */
  readonly #cuts = new Map<string, () => void>();
  #histories!: Histories;
  #uid = '';
  #state: State | undefined;
  /** The images from before the last fork, once the control plane has seen every survivor in the raised term. */
  #oldImages: readonly Image[] = [];

  constructor(seed: number) {
    const faultModel = (sim: Simulation): FaultInjector =>
      Object.assign(new FaultInjector(sim, drawRates(sim.rng.fork('rates'))), { faultsEnded: true });
    const hosts = HOSTS.map((name) => ({ name, versions: [NEWEST] }));
    const sim = new Simulation({ seed, hosts, planes: 1, faultModel, followsHistories: true });
    this.sim = sim;
    this.#rng = sim.rng.fork('returning');
    this.#user = new Administrator(sim);
    for (const id of INVARIANTS) sim.watch(CHECKERS[id]?.({ sim } as RunContext) ?? {});
    sim.watch({
      committed: (_, { state }) => state?.uid === this.#uid && this.#follow(state.value as State),
      logged: (_, message, fields) => {
        if (
          message === 'reconcile failed' &&
          ['Internal', 'InvariantBroken'].includes(textAt(fields, 'code') ?? '')
        )
          sim.trace.fail('RECOVERY', `${message}: ${textAt(fields, 'error')}`);
      },
    });
  }

  get #status(): MongoDBStatus | null {
    return (clusterNamed(this.sim, DATABASE)?.status ?? null) as MongoDBStatus | null;
  }

  get #members(): readonly TrueMember[] {
    return membersOf(this.sim, this.#uid);
  }

  /** The survivors were destroyed after the resyncs had begun, so only the agents' preserved files are left. */
  get #hasNoData(): boolean {
    const running = this.#members.filter(({ machine }) => machine.up);
    return running.flatMap(dataOf).every(({ cloning, users }) => cloning || users.size === 0);
  }

  /** Tells the judge of each choice of a history at the moment when the control plane stores it. */
  #follow(state: State): void {
    const before = this.#state;
    this.#state = state;
    const fork = state.forks?.at(-1);
    const address = ({ machine, record }: TrueMember): string => `${machine.address}:${record.port}`;
    const split = (isChosen: (member: TrueMember) => boolean): readonly DataDirectory[][] =>
      [false, true].map((side) => this.#members.filter((each) => isChosen(each) === side).flatMap(dataOf));
    if (fork !== undefined && fork.uid !== before?.forks?.at(-1)?.uid) {
      const [abandoned = []] = split(
        (each) => fork.sets[DATABASE]?.survivors.includes(address(each)) === true,
      );
      this.#histories.begin(abandoned);
    }
    const chosen = (of: State | undefined): readonly string[] =>
      of?.members.flatMap(({ name, dataChosen }) => (dataChosen ? name : [])) ?? [];
    if (chosen(state).length > 0 && chosen(before).length === 0) {
      const [abandoned = [], returning] = split(({ record }) => chosen(state).includes(record.owner.member));
      this.#histories.begin(abandoned, returning);
    }
  }

  async #wait(millis: Millis, until: () => boolean = () => false): Promise<boolean> {
    await this.sim.timeline.run(this.sim.timeline.now + millis, () => !until());
    return until();
  }

  async play(): Promise<void> {
    const { sim } = this;
    for (const host of HOSTS) await this.#user.create('Host', host, {});
    sim.planes[0]?.start();
    await this.#wait(5 * SECOND);
    const members = this.#rng.pick([3, 3, 5]);
    await this.#user.create('MongoDB', DATABASE, { type: 'ReplicaSet', members, version: NEWEST });
    this.#uid = clusterNamed(sim, DATABASE)?.metadata.uid ?? '';
    await this.#wait(5 * MINUTE, () => this.#status?.phase === 'Ready');
    this.#histories = new Histories(sim, this.#uid);
    for (
      let episodes = 1 + this.#rng.below(2);
      episodes > 0 && sim.trace.violation === null && !this.#hasNoData;
      episodes--
    ) {
      await this.#wait(5 * SECOND);
      this.#images.push(...[...new Set(this.#members.map(({ machine }) => machine))].map(takeImage));
      const survivors = await this.#failOver();
      for (let events = 2 + this.#rng.below(8); events > 0; events--) await this.#disturb();
      await this.#recover(this.#rng.chance(0.2) ? survivors : []);
    }
    sim.end();
  }

  /** Loses at least half of the members, and forces the others. Returns the hosts of those. */
  async #failOver(): Promise<readonly Machine[]> {
    const rng = this.#rng;
    const hosts = shuffled(rng, [
      ...new Set(this.#members.filter(({ mongod }) => mongod).map(({ machine }) => machine)),
    ]);
    const lost = hosts.slice(0, Math.ceil(hosts.length / 2) + rng.below(Math.floor(hosts.length / 2)));
    const isOff = rng.chance(0.4);
    this.sim.log(
      'FAULT',
      `${lost.map(({ name }) => name).join(' ')} ${isOff ? 'lose power' : 'are cut off'}`,
    );
    for (const machine of lost) isOff ? machine.crash() : this.#cutOff(machine, lost);
    const isAdvised = (): boolean =>
      this.#status?.problems?.some(({ code }) => code === 'QuorumLost') === true;
    await this.#wait(3 * MINUTE, isAdvised);
    const forks = this.#state?.forks?.length ?? 0;
    await this.#user.request('Operation', { type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' });
    if (!(await this.#wait(3 * MINUTE, () => (this.#state?.forks?.length ?? 0) > forks)))
      this.sim.trace.fail('SETUP', `no fork: ${this.#status?.message}`);
    this.#oldImages = [];
    return hosts.slice(lost.length);
  }

  #cutOff(machine: Machine, site: readonly Machine[]): void {
    const { machines, network, planes } = this.sim;
    const outside = [...machines.values()].filter((other) => !site.includes(other)).map(({ name }) => name);
    const heals = [...outside, planes[0]?.name ?? ''].map((other) => network.cut(machine.name, other));
    planes[0]?.channel?.partitioned(machine.name, this.#rng.chance(0.7));
    this.#cuts.set(machine.name, () => {
      for (const heal of heals) heal();
      planes[0]?.channel?.healed(machine.name);
    });
  }

  #bringBack(machine: Machine): void {
    this.#cuts.get(machine.name)?.();
    this.#cuts.delete(machine.name);
    if (machine.up) machine.startAgent();
    else machine.boot();
  }

  /** An older image of the current history is found only by a storage, which this run does not have. */
  #noteOldImages(): void {
    const { members = [], forks = [], clients } = this.#state ?? {};
    const term = forks.at(-1)?.sets[DATABASE]?.last.term ?? 0;
    const hasRaised = members.every(
      ({ superseded, oplogEnd }) => superseded || (oplogEnd?.term ?? 0) >= term + 1000,
    );
    if (hasRaised && !clients?.raises && this.#histories.hasFirstWrite) this.#oldImages = [...this.#images];
  }

  async #disturb(): Promise<void> {
    const [rng, { sim }] = [this.#rng, this];
    await this.#wait(rng.below(rng.pick([2 * SECOND, 20 * SECOND, 90 * SECOND])));
    this.#noteOldImages();
    const hosts = [...new Set(this.#members.map(({ machine }) => machine))];
    const some = shuffled(rng, hosts).slice(0, 1 + rng.below(hosts.length));
    const away = hosts.filter(({ up, name }) => !up || this.#cuts.has(name));
    const images = this.#oldImages.filter(({ machine }) => some.includes(machine));
    const event = rng.pick([
      'siteReturns',
      'siteReturns',
      'hostsReturn',
      'othersGoDown',
      'othersGoDown',
      'hostsGoDown',
      'imagesReturn',
      'imagesReturn',
      'agentsRestart',
      'planeRestarts',
    ]);
    sim.log('FAULT', `${event}: ${some.map(({ name }) => name).join(' ')}`);
    if (event === 'siteReturns') for (const machine of away) this.#bringBack(machine);
    if (event === 'hostsReturn') for (const machine of some) this.#bringBack(machine);
    if (event === 'hostsGoDown') for (const machine of some) if (machine.up) machine.crash();
    if (event === 'othersGoDown') for (const machine of hosts) if (!away.includes(machine)) machine.crash();
    if (event === 'planeRestarts') sim.planes[0]?.kill('by SIGKILL');
    for (const machine of event === 'agentsRestart' ? some : []) {
      machine.crashAgent();
      machine.startAgent();
    }
    for (const image of event === 'imagesReturn' ? images : []) {
      const part = rng.pick(['host', 'data'] as const);
      sim.log('FAULT', `the ${part} of ${image.machine.name} is put back`);
      image.machine.crash();
      this.#histories.add(putBack(image, part));
      image.machine.boot();
    }
  }

  /** All hosts return except the destroyed ones, and the user follows the remedies. The destroyed ones return afterwards. */
  async #recover(destroyed: readonly Machine[]): Promise<void> {
    const { machines, trace } = this.sim;
    this.sim.log('FAULT', `the faults end; destroyed: ${destroyed.map(({ name }) => name).join(' ')}`);
    for (const machine of machines.values()) this.#bringBack(machine);
    for (const machine of destroyed) machine.crash();
    if (destroyed.length > 0) this.#histories.kept.clear();
    await this.#followAdvice();
    if (this.#hasNoData) return;
    for (const machine of destroyed) machine.boot();
    if (destroyed.length > 0) await this.#followAdvice();
    const data = primaryOf(this.sim, this.#uid)?.data;
    if (data === undefined || this.#histories.isAbandoned(data))
      return trace.fail('HISTORY', 'the database is Ready without a primary on the chosen history');
    const lost = [...this.#histories.kept].filter((id) => !data.writes.has(id));
    if (lost.length > 0) trace.fail('WRITES', `lost writes ${lost.slice(0, 5).join(', ')}`);
    const returned = [...this.#histories.abandonedWrites].filter((id) => data.writes.has(id));
    if (returned.length > 0)
      trace.fail('HISTORY', `abandoned writes ${returned.slice(0, 5).join(', ')} have returned`);
  }

  async #followAdvice(): Promise<void> {
    const { timeline, trace } = this.sim;
    const end = timeline.now + RECOVERY_LIMIT;
    // The status needs this time to show which hosts have returned.
    await this.#wait(MINUTE);
    for (let since = timeline.now; trace.violation === null; await this.#user.follow(this.#status)) {
      await this.#wait(5 * SECOND);
      const isBusy = objectsOf(this.sim, 'Operation').some(({ status }) =>
        ['Running', 'Waiting'].includes(textAt(status, 'state') ?? ''),
      );
      if (isBusy || this.#status?.phase !== 'Ready') since = timeline.now;
      if (timeline.now - since >= STAYS_READY) return;
      const { phase, message, remedies = [] } = this.#status ?? {};
      if (this.#hasNoData && remedies.some(({ action }) => action === 'DeleteDatabase')) return;
      if (timeline.now > end)
        trace.fail('RECOVERY', `${phase}: ${message}; advised [${remedies.map(({ action }) => action)}]`);
    }
  }
}
