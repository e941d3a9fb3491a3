/** One damage case: the database must recover by its own advice, and must be deletable at any point of that recovery. */
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { textAt } from '../../../src/model/schema/paths.ts';
import { type DamageCase, describeCase, drawDamageCase, victimsOf } from '../../support/damage/cases.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { CHECKERS } from '../checkers/index.ts';
import { watchStatus } from '../checkers/status/index.ts';
import { Client } from '../client.ts';
import { EXTENDED_FROM } from '../extended/scenario.ts';
import { FaultInjector } from '../faultInjector.ts';
import { drawRates } from '../faults.ts';
import {
  clusterNamed,
  healthyIn,
  membersOf,
  membersWantedIn,
  objectsOf,
  partsOf,
  setsOf,
} from '../groundTruth.ts';
import type { RunResult } from '../run.ts';
import type { RunContext } from '../runContext.ts';
import { NEWEST } from '../scenario.ts';
import { Simulation } from '../simulation.ts';
import { BEGIN } from '../timeline.ts';
import { Administrator, DATABASE } from './administrator.ts';
import { Backups, TRANSFER_TIME } from './backups.ts';
import { destroysData, inflict, shortenCertificates } from './inflict.ts';

const HOSTS = ['h1', 'h2', 'h3', 'h4', 'h5', 'h6', 'h7', 'h8'];
const RECOVERY_LIMIT: Millis = 25 * MINUTE;
/** Longer than it takes to notice a silent host. */
const STAYS_READY: Millis = MINUTE;
/** The invariants that also bind repairs. They read only `sim`. */
const INVARIANTS = ['S7', 'S8', 'S9', 'S10', 'L3'];
const BUGS = ['Internal', 'InvariantBroken'];

export async function runDamage(seed: number, sharded: boolean): Promise<RunResult> {
  const scenario = drawDamageCase(seed, sharded);
  const recovery = new DamageRun(scenario);
  const took = await recovery.recover();
  const runs = [recovery];
  if (recovery.sim.trace.violation === null) {
    const deletion = new DamageRun(scenario);
    runs.push(deletion);
    await deletion.deleteWithin(took);
  }
  const { trace } = (runs.at(-1) as DamageRun).sim;
  trace.mix(recovery.sim.trace.digest);
  return {
    seed,
    scenario,
    digest: trace.digest,
    violation: trace.violation,
    lines: runs.flatMap(({ sim }) => sim.trace.lines),
    millis: runs.reduce((sum, { sim: { timeline } }) => sum + timeline.now - timeline.skipped - BEGIN, 0),
    blocks: [],
  };
}

class DamageRun {
  readonly sim: Simulation;
  readonly #case: DamageCase;
  readonly #backups: Backups;
  readonly #user: Administrator;
  readonly #client: Client;
  /** The members of the replica set that is damaged. */
  readonly #members: readonly string[];
  #uid = '';

  constructor(damageCase: DamageCase) {
    const { seed, sharded, component } = damageCase;
    const faultModel = (sim: Simulation): FaultInjector =>
      Object.assign(new FaultInjector(sim, drawRates(sim.rng.fork('rates'))), { faultsEnded: true });
    const sim = new Simulation({
      seed,
      hosts: HOSTS.map((name) => ({ name, versions: [NEWEST] })),
      planes: 1,
      faultModel,
    });
    this.sim = sim;
    this.#case = damageCase;
    this.#backups = new Backups(sim);
    this.#user = new Administrator(sim);
    // A restore blocks application writes.
    this.#client = new Client(sim, DATABASE, () => !this.#any('Restore', 'Running') && !this.#isHeld());
    const set = sharded ? `${DATABASE}-${component === 'config' ? 'cfg' : 's0'}` : DATABASE;
    const length = sharded ? 3 : sim.rng.fork('size').pick([1, 3, 3, 3, 5]);
    this.#members = Array.from({ length }, (_, i) => `${set}-${i}`);
    sim.watch({
      logged: (_, message, fields) => {
        if (message === 'reconcile failed' && BUGS.includes(textAt(fields, 'code') ?? ''))
          this.#fail('RECOVERY', `${message}: ${textAt(fields, 'error')}`);
      },
    });
    for (const id of INVARIANTS) sim.watch(CHECKERS[id]?.({ sim } as RunContext) ?? {});
    watchStatus(sim);
  }

  get #database(): StoredObject {
    return clusterNamed(this.sim, DATABASE) as StoredObject;
  }

  get #status(): MongoDBStatus | null {
    return (clusterNamed(this.sim, DATABASE)?.status ?? null) as MongoDBStatus | null;
  }

  #any(kind: string, state: string): boolean {
    return objectsOf(this.sim, kind).some(({ status }) => textAt(status, 'state') === state);
  }

  #isHeld(): boolean {
    return (
      this.#status?.conditions.some(
        ({ reason }) => reason === 'RestoreFailed' || reason === 'RestoreOutcomeUnknown',
      ) === true
    );
  }

  #fail(invariant: string, detail: string): void {
    this.sim.trace.fail(
      invariant,
      `${describeCase(this.#case)} (${this.#members.length} members): ${detail}`,
    );
  }

  #wait(millis: Millis, until: () => boolean = () => false): Promise<void> {
    return this.sim.timeline.run(this.sim.timeline.now + millis, () => !until());
  }

  /** Creates the database, backs it up, starts the activity and runs until the damage is due. */
  async #prepare(): Promise<void> {
    const { sharded, during, progress } = this.#case;
    const user = this.#user;
    shortenCertificates(this.sim, this.#case, this.#members);
    for (const host of HOSTS) await user.create('Host', host, {});
    await user.create('BackupStorage', 'disk', { type: 'Filesystem', path: '/backups' });
    this.sim.planes[0]?.start();
    await this.#wait(5 * SECOND);
    await user.create('MongoDB', DATABASE, {
      ...(sharded
        ? {
            type: 'ShardedCluster',
            shardCount: 1,
            mongodsPerShardCount: 3,
            configServerCount: 3,
            mongosCount: 2,
          }
        : { type: 'ReplicaSet', members: this.#members.length }),
      ...(this.#members.length === 1 && { maintenance: { interruption: 'Allowed' } }),
      version: NEWEST,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    });
    this.#uid = this.#database.metadata.uid;
    await this.#wait(5 * MINUTE, () => this.#status?.phase === 'Ready');
    await this.#wait(15 * SECOND);
    await user.request('Backup', { type: 'logical' });
    await this.#wait(5 * MINUTE, () => this.#status?.backup?.lastSuccessful?.name === 'backup-0');
    if (this.#backedUp().length === 0) this.#fail('SETUP', 'no backup holds a write');
    await this.#wait(15 * SECOND);
    const config = { additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: 200 } } };
    if (during === 'rollout')
      await user.change('MongoDB', DATABASE, sharded ? { shard: config, configSrv: config } : config);
    if (during === 'backup') await user.request('Backup', { type: 'logical' });
    if (during === 'restore') await user.request('Restore', { backup: 'backup-0' });
    const length = {
      idle: 10 * SECOND,
      rollout: sharded ? 2 * MINUTE : MINUTE,
      backup: TRANSFER_TIME,
      restore: 30 * SECOND,
    }[during];
    await this.#wait(Math.round(progress * length));
  }

  /** In some cases the later damage strikes while the earlier is being repaired. */
  async #damage(): Promise<void> {
    const rng = this.sim.rng.fork('intervals');
    const staggered = rng.chance(0.4);
    for (const [i, damage] of this.#case.damages.entries()) {
      if (staggered && i > 0) await this.#followAdvice(rng.below(MINUTE), () => false);
      inflict(this.sim, this.#uid, damage, this.#members);
    }
  }

  /** The user is away while alerts fire, damaged members are started again and again, and Belay restarts. */
  async #neglect(): Promise<void> {
    const rng = this.sim.rng.fork('neglect');
    for (let restarts = rng.below(3); ; restarts--) {
      await this.#wait(90 * SECOND + rng.below(90 * SECOND));
      if (restarts === 0) return;
      this.sim.planes[0]?.kill('while the damage lasts');
    }
  }

  /** Returns false if the limit passed first. */
  async #followAdvice(limit: Millis, isDone: () => boolean): Promise<boolean> {
    const { timeline, trace } = this.sim;
    const pace = this.sim.rng.fork('pace').pick([2, 5, 30]) * SECOND;
    for (const end = timeline.now + limit; timeline.now < end && trace.violation === null;) {
      await this.#wait(pace);
      if (isDone()) return true;
      await this.#user.follow(this.#status);
    }
    return false;
  }

  #deadEnd(invariant: string): void {
    const { phase, message, now, remedies = [] } = this.#status ?? {};
    const actions = (list: readonly { action: string }[]): string =>
      [...new Set(list.map(({ action }) => action))].join();
    this.#fail(
      invariant,
      `${phase}: ${now ?? message}; followed [${actions(this.#user.followed)}], advised [${actions(remedies)}]`,
    );
  }

  /** Returns the time from the damage to Ready. */
  async recover(): Promise<Millis> {
    const { timeline, machines } = this.sim;
    await this.#prepare();
    const survived = this.#survivingWrites();
    await this.#damage();
    const damagedAt = timeline.now;
    if (this.#case.seed >= EXTENDED_FROM) await this.#neglect();
    await this.#reachReady();
    this.#checkRemedies(damagedAt);
    const took = timeline.now - damagedAt - STAYS_READY;
    // A host that was declared lost must do no harm if it returns.
    const lost = [...machines.values()].filter(({ up }) => !up);
    const acknowledged = new Set(this.#client.acknowledged.get(this.#uid));
    for (const machine of lost) machine.boot();
    await this.#reachReady();
    this.#checkWrites(survived, acknowledged);
    this.sim.end();
    return took;
  }

  /** Advice must work the first time, unless more damage follows it, or a restore begins while it is still queued. */
  #checkRemedies(damagedAt: Millis): void {
    const restores = objectsOf(this.sim, 'Restore');
    const createdAt = ({ metadata }: StoredObject): Millis => Date.parse(metadata.creationTimestamp);
    const isOvertaken = (operation: StoredObject): boolean =>
      restores
        .map(createdAt)
        .some(
          (at) => createdAt(operation) < at && at < Date.parse(textAt(operation.status, 'finishedAt') ?? ''),
        );
    for (const request of [
      ...objectsOf(this.sim, 'Operation').filter((one) => !isOvertaken(one)),
      ...restores,
    ])
      if (createdAt(request) > damagedAt && textAt(request.status, 'state') === 'Failed')
        this.#fail('ADVICE', `${request.metadata.name} failed: ${textAt(request.status, 'message')}`);
  }

  async #reachReady(): Promise<void> {
    const { timeline } = this.sim;
    let since = timeline.now;
    const ready = await this.#followAdvice(RECOVERY_LIMIT, () => {
      const busy = ['Operation', 'Backup', 'Restore'].some(
        (kind) => this.#any(kind, 'Running') || this.#any(kind, 'Waiting'),
      );
      if (busy || this.#status?.phase !== 'Ready') since = timeline.now;
      return timeline.now - since >= STAYS_READY;
    });
    if (!ready) this.#deadEnd('RECOVERY');
    for (const part of partsOf(this.#database)) {
      const wanted = membersWantedIn(this.#database, part);
      const healthy = healthyIn(this.sim, part);
      if (healthy !== wanted) this.#fail('S15', `Ready with ${healthy} of ${wanted} members of ${part}`);
    }
  }

  /** `all` if every replica set keeps the data of a majority; otherwise the writes that the intact members hold. */
  #survivingWrites(): 'all' | readonly number[] {
    const { damages } = this.#case;
    const hit = (some: typeof damages): readonly string[] =>
      some.flatMap((damage) => victimsOf(damage, this.#members));
    const [destroyed, onLostHosts] = [
      hit(damages.filter(destroysData)),
      hit(damages.filter(({ kind }) => kind === 'hostLost')),
    ];
    const lost = membersOf(this.sim, this.#uid)
      .filter(({ record }) => onLostHosts.includes(record.owner.member))
      .map(({ machine }) => machine);
    const intact = setsOf(this.#database).map((set) =>
      membersOf(this.sim, set).filter(
        ({ machine, record }) => !lost.includes(machine) && !destroyed.includes(record.owner.member),
      ),
    );
    if (intact.every(({ length }) => length > this.#members.length / 2)) return 'all';
    if (intact.some(({ length }) => length === 0) || this.#case.during === 'restore') return [];
    return intact
      .flat()
      .flatMap(({ machine, record }) => [...(machine.disk.volumes.get(record.volumeId)?.data.writes ?? [])]);
  }

  #backedUp(): readonly number[] {
    return objectsOf(this.sim, 'Backup')
      .filter(({ status }) => textAt(status, 'state') === 'Succeeded')
      .flatMap(
        ({ status }) => this.#backups.stored.get(textAt(status, 'pbmName') ?? '')?.writes.flat() ?? [],
      );
  }

  #checkWrites(survived: 'all' | readonly number[], beforeReady: ReadonlySet<number>): void {
    if (this.#client.acknowledged.get(this.#uid)?.size === beforeReady.size)
      this.#fail('WRITES', 'Ready, but no write succeeds');
    const [first] = objectsOf(this.sim, 'Restore');
    const restoredOnRequest =
      this.#case.during === 'restore' && textAt(first?.status, 'state') === 'Succeeded';
    const backedUp = this.#backedUp();
    const lost = this.#client
      .lost(this.#database)
      .filter(
        (id) =>
          backedUp.includes(id) ||
          !beforeReady.has(id) ||
          (!restoredOnRequest && (survived === 'all' || survived.includes(id))),
      );
    if (lost.length > 0)
      this.#fail(
        'WRITES',
        `lost writes ${lost.slice(0, 5).join(', ')} after ${this.#user.followed.map(({ action }) => action).join()}`,
      );
  }

  async deleteWithin(recovery: Millis): Promise<void> {
    await this.#prepare();
    await this.#damage();
    const rng = this.sim.rng.fork('deletion');
    if (rng.chance(0.5)) await this.#wait(rng.below(2 * MINUTE));
    else await this.#followAdvice(rng.next() * recovery, () => false);
    await this.#user.deleteDatabase();
    if (!(await this.#followAdvice(RECOVERY_LIMIT, () => clusterNamed(this.sim, DATABASE) === null)))
      this.#deadEnd('DELETION');
    for (const { name, up, disk, runs } of this.sim.machines.values())
      if (up && disk.services.size + disk.volumes.size + runs.size > 0)
        this.#fail('DELETION', `services or volumes remain on ${name}`);
  }
}
