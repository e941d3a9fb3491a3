/**
 * Runs one seed. First, faults and edits happen while the safety invariants are checked. Then every database must
 * converge or report a valid block, in bounded time (L1) and with a bounded number of effects (L2), and afterwards stay
 * idle.
 */

import { MINUTE, type Millis, SECOND } from '../../src/base/units.ts';
import type { StoredObject } from '../../src/engine/store.ts';
import type { Operation } from '../../src/model/index.ts';
import type { Backup } from '../../src/model/kinds/backup.ts';
import { textAt } from '../../src/model/schema/paths.ts';
import { hasEnded } from '../../src/mongodb/effects/core/operationObjects.ts';
import { isAvoided } from '../../src/mongodb/plan/core/sickMember.ts';
import type { State } from '../../src/mongodb/plan/core/types.ts';
import { SNAPSHOT_PATIENCE } from '../../src/mongodb/plan/protection/backup/snapshots/snapshots.ts';
import type { DamageCase } from '../support/damage/cases.ts';
import { Balancer } from './balancer.ts';
import { CHECKERS } from './checkers/index.ts';
import { sitesDiffer } from './checkers/sites.ts';
import { watchStatus } from './checkers/status/index.ts';
import { Client } from './client.ts';
import { differs } from './convergence.ts';
import { runDamage } from './damage/run.ts';
import { drawScenario } from './draw.ts';
import { FaultInjector } from './faultInjector.ts';
import { addForeignService } from './foreign.ts';
import {
  anyMemberLags,
  clusterNamed,
  membersOf,
  objectsOf,
  setsOf,
  specOf,
  statusOf,
  userSetOf,
} from './groundTruth.ts';
import { MaintenanceClients } from './maintenanceClients.ts';
import type { RunContext } from './runContext.ts';
import type { RunKind, Scenario } from './scenario.ts';
import { Simulation } from './simulation.ts';
import { BEGIN } from './timeline.ts';
import type { Violation } from './trace.ts';
import { Users } from './users.ts';
import { isValidBlock } from './validBlocks.ts';

/** Backoffs take minutes, and so does a rollout of seven members. */
const CONVERGENCE: Millis = 12 * MINUTE;
/** A sharded cluster has more members, and changes one component at a time. */
const CONVERGENCE_SHARDED: Millis = 20 * MINUTE;
/** A member that was sick gets its priority back after five minutes, and a reconcile notices that within another five. */
const CONVERGENCE_SICK: Millis = 30 * MINUTE;
/** The next reconcile notices the last edit. Passwords are cached for another 30 s. */
const SETTLING: Millis = 33 * SECOND;
const SETTLING_PASSWORDS: Millis = 65 * SECOND;
/** How long the databases must stay idle. Some seeds wait for one periodic reconcile, or for several. */
const SHORT_QUIET: Millis = 8 * SECOND;
const QUIET: Millis = 32 * SECOND;
const QUIET_EVERY = 4;
const LONG_QUIET: Millis = 150 * SECOND;
const LONG_EVERY = 16;
/** A block is final only after this time without an effect, which is longer than any pause in a restart or removal. */
const STANDSTILL: Millis = 20 * SECOND;
/** An edit takes effect within this time, even if another database hangs. */
const ISOLATION_LIMIT: Millis = 8 * SECOND;
/** The polling interval of the idle phase. */
const POLL_INTERVAL: Millis = 2 * SECOND;
/** The limit of effects per member and edit. */
const EFFECTS_EACH = 16;

export interface RunResult {
  readonly seed: number;
  readonly digest: string;
  readonly violation: Violation | null;
  readonly lines: readonly string[];
  readonly scenario: Scenario | DamageCase;
  /** Virtual time used. */
  readonly millis: Millis;
  /** The reasons of the blocks at the end. */
  readonly blocks: readonly string[];
}

/** Runs one seed. A violated invariant is part of the result; a failure of the simulation itself is thrown. */
export async function runSeed(seed: number, kind: Exclude<RunKind, 'returning'>): Promise<RunResult> {
  if (kind === 'damaged' || kind === 'damagedSharded') return runDamage(seed, kind === 'damagedSharded');
  const scenario = drawScenario(seed, kind);
  const run = new Run(scenario);
  await run.play();
  const { trace, timeline } = run.ctx.sim;
  return {
    seed,
    digest: trace.digest,
    violation: trace.violation,
    lines: trace.lines,
    scenario,
    millis: timeline.now - BEGIN,
    blocks: run.blocks,
  };
}

export class Run {
  readonly ctx: RunContext;
  blocks: readonly string[] = [];
  readonly #maintenanceClients: MaintenanceClients;
  #effects = 0;
  #effectAt: Millis = BEGIN;
  /** The time of the last edit or manual change. */
  #lastEditAt: Millis = BEGIN;

  constructor(scenario: Scenario) {
    const { seed, hosts, planes, rates } = scenario;
    const injectors: FaultInjector[] = [];
    const faultModel = (sim: Simulation): FaultInjector => {
      const injector = new FaultInjector(sim, rates);
      injectors.push(injector);
      return injector;
    };
    const sim = new Simulation({
      seed,
      hosts,
      planes,
      faultModel,
      extended: scenario.extended === true,
      measuresDisks: scenario.measuresDisks,
    });
    const clients = new Map(scenario.clusters.map(({ name }) => [name, new Client(sim, name)]));
    for (const { name, sharded } of scenario.clusters)
      if (sharded !== null) sim.balancers.set(name, new Balancer(sim, name));
    const users = new Users(sim, () => this.#noteStopRequests());
    this.ctx = {
      sim,
      scenario,
      users,
      injector: injectors[0] as FaultInjector,
      clients,
      faultEndsAt: new Map(),
      stopRequestedAt: new Map(),
    };
    for (const checker of Object.values(CHECKERS)) sim.watch(checker(this.ctx));
    watchStatus(sim);
    sim.watch({
      effect: () => {
        this.#effects++;
        this.#effectAt = sim.timeline.now;
      },
      second: () => this.#noteStopRequests(),
      committed: (plane, batch) => this.ctx.injector.intended(plane, batch),
    });
    this.#maintenanceClients = new MaintenanceClients(sim, scenario.tasks ?? []);
    this.#schedule();
  }

  get #sim(): Simulation {
    return this.ctx.sim;
  }

  get #convergence(): Millis {
    if (this.ctx.scenario.faults.some(({ kind }) => kind === 'sickDisk')) return CONVERGENCE_SICK;
    return this.ctx.scenario.clusters.some(({ sharded }) => sharded !== null)
      ? CONVERGENCE_SHARDED
      : CONVERGENCE;
  }

  #schedule(): void {
    const { scenario, users, injector, faultEndsAt } = this.ctx;
    const { timeline, planes } = this.#sim;
    if (scenario.extended) for (const { name, site } of scenario.hosts) users.registerHost(name, site);
    if (scenario.clusters.some(({ snapshots }) => snapshots)) users.createStorage();
    for (const cluster of scenario.clusters) {
      if (cluster.nameTaken) addForeignService(this.#sim, cluster.name);
      timeline.after(cluster.createdAt, () => users.create(cluster));
    }
    for (const [index, plane] of planes.entries()) timeline.after(10 + index * 700, () => plane.start());
    for (const edit of scenario.edits) {
      const plan = scenario.clusters.find(({ name }) => name === edit.cluster);
      if (plan !== undefined) timeline.after(edit.at, () => users.edit(edit, plan));
    }
    for (const fault of scenario.faults) {
      timeline.after(fault.at, () => {
        injector.begin(fault);
        const millis = 'millis' in fault ? fault.millis : 0;
        for (const host of hostsOf(fault)) faultEndsAt.set(host, timeline.now + millis);
      });
    }
  }

  #noteStopRequests(): void {
    const { stopRequestedAt } = this.ctx;
    const { now } = this.#sim.timeline;
    for (const object of objectsOf(this.#sim, 'MongoDB')) {
      const { uid, deletionTimestamp } = object.metadata;
      if (deletionTimestamp !== null || specOf(object).suspend) stopRequestedAt.set(uid, now);
    }
    for (const operation of objectsOf(this.#sim, 'Operation')) {
      const { type, mongodbResourceRef } = operation.spec as Operation['spec'];
      const uid = clusterNamed(this.#sim, mongodbResourceRef.name)?.metadata.uid;
      if (type === 'Suspend' && uid !== undefined && !hasEnded(operation)) stopRequestedAt.set(uid, now);
    }
  }

  async play(): Promise<void> {
    const { scenario, injector } = this.ctx;
    const { timeline, trace } = this.#sim;
    const going = (): boolean => trace.violation === null;
    await timeline.run(BEGIN + scenario.faultsEndAt, going);
    if (!going()) return;
    injector.end();
    this.#maintenanceClients.end();
    this.#lastEditAt = timeline.now;
    // A stalled process stays so until its time is up.
    await timeline.run(Math.max(timeline.now, ...this.#sim.planes.map((plane) => plane.stalledUntil)), going);
    const settled = await this.#settle(timeline.now + this.#convergence, going);
    if (!going()) return;
    if (!settled)
      return trace.fail(
        'L1',
        `not converged ${this.#convergence / MINUTE} minutes after the faults ended: ${this.#unsettled()}`,
      );
    // Wait for the delayed requests.
    await timeline.run(
      Math.max(timeline.now, ...this.#sim.planes.map((plane) => plane.channel?.arrivedAt ?? 0)),
      going,
    );
    await this.#checkIsolation(going);
    if (!going()) return;
    await this.#staysQuiet(going);
    if (!going()) return;
    this.blocks = objectsOf(this.#sim, 'MongoDB').flatMap((object) => blockOf(object) ?? []);
    this.#sim.end();
  }

  // ── L1 ─────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** True if everything has settled at two consecutive checks. */
  async #settle(until: Millis, going: () => boolean): Promise<boolean> {
    const { timeline } = this.#sim;
    const before = this.#effects;
    let good = 0;
    while (timeline.now < until && going()) {
      await timeline.run(timeline.now + 2 * SECOND, going);
      this.#checkEffects(this.#effects - before);
      good = this.#unsettled() === null ? good + 1 : 0;
      if (good >= 2) return true;
    }
    return false;
  }

  /** Describes what has not settled; null if everything has. */
  #unsettled(): string | null {
    for (const object of objectsOf(this.#sim, 'MongoDB')) {
      const why = this.#unsettledCluster(object);
      if (why !== null) return `${object.metadata.name} ${why}`;
    }
    return this.#unsettledOperation() ?? this.#runningBackup() ?? this.#maintenanceClients.left;
  }

  /** A queued backup may wait for hours. */
  #runningBackup(): string | null {
    const backup = objectsOf(this.#sim, 'Backup').find(
      ({ status }) => (status as Backup['status'])?.state === 'Running',
    );
    return backup === undefined ? null : `backup ${backup.metadata.name} is running`;
  }

  /** Operations must end, unless their database is blocked or suspended and they say so. */
  #unsettledOperation(): string | null {
    for (const operation of objectsOf(this.#sim, 'Operation')) {
      if (hasEnded(operation)) continue;
      const { mongodbResourceRef } = operation.spec as Operation['spec'];
      const cluster = clusterNamed(this.#sim, mongodbResourceRef.name);
      const status = operation.status as Operation['status'];
      if (cluster === null) return `operation ${operation.metadata.name} has no database`;
      const rests = statusOf(cluster)?.phase === 'Suspended' || blockOf(cluster) !== null;
      if (rests && status?.message) continue;
      return `operation ${operation.metadata.name} is ${status?.state}: ${status?.message}`;
    }
    return null;
  }

  #unsettledCluster(object: StoredObject): string | null {
    const { uid, generation } = object.metadata;
    const status = statusOf(object);
    if (status === null) return 'has no status';
    const shown = `${status.phase}: ${status.message}`;
    if (status.observedGeneration !== generation) return `has a status of an older generation (${shown})`;
    const block = blockOf(object);
    if (block !== null && !isValidBlock(this.ctx, object, block))
      return `is blocked by ${block} without cause (${shown})`;
    if (block !== null)
      return this.#sim.timeline.now - this.#effectAt < STANDSTILL
        ? `is blocked by ${block} and still gets effects (${shown})`
        : null;
    const spec = specOf(object);
    if (spec.paused && object.metadata.deletionTimestamp === null)
      return `is paused and does not say so (${shown})`;
    if (status.phase === 'Suspended') {
      const left = membersOf(this.#sim, uid);
      return left.length === 0 ? null : `is reported as Suspended with ${left.length} runtimes`;
    }
    if (status.phase !== 'Ready') return `is ${shown}`;
    // A database stays Ready while it waits for the reply to a user's change, and its next step waits too.
    const user = objectsOf(this.#sim, 'MongoDBUser').find(
      (one) =>
        textAt(one, 'spec', 'mongodbResourceRef', 'name') === object.metadata.name &&
        textAt(one, 'status', 'phase') === 'Reconciling',
    );
    if (user !== undefined) return `still applies the user ${user.metadata.name}`;
    const stored = this.ctx.scenario.measuresDisks && this.#sim.installation.disk.states.get(uid);
    if (stored && (JSON.parse(stored.text) as State).members.some(isAvoided))
      return 'still avoids a member that was sick';
    const retrying = status.conditions.find(({ reason }) => reason === 'ConfigurationFailed');
    if (retrying !== undefined) return `waits for a retry: ${retrying.message}`;
    const why = differs(this.ctx, object) ?? sitesDiffer(this.ctx, object);
    return why === null ? null : `is reported as Ready though ${why}`;
  }

  // ── L4 ─────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** L4: an edit of one database is not delayed while the members of another hang. */
  async #checkIsolation(going: () => boolean): Promise<void> {
    const { users, scenario } = this.ctx;
    const sim = this.#sim;
    const good = objectsOf(sim, 'MongoDB').filter((object) => statusOf(object)?.phase === 'Ready');
    const [unhealthy, healthy] = good.filter(({ metadata }) => metadata.deletionTimestamp === null);
    if (this.ctx.injector.manualChanges.has('changeAdmin')) return;
    if (unhealthy === undefined || healthy === undefined || good.some((object) => blockOf(object) !== null))
      return;
    sim.hanging = unhealthy.metadata.uid;
    sim.log('ISOLATION', `${unhealthy.metadata.name} hangs`);
    for (const { metadata } of [unhealthy, healthy]) {
      const plan = scenario.clusters.find(({ name }) => name === metadata.name);
      const edit = { kind: 'roles', name: 'neighbour', at: 0, cluster: metadata.name } as const;
      if (plan !== undefined) users.edit(edit, plan);
    }
    await sim.timeline.run(sim.timeline.now + ISOLATION_LIMIT, going);
    const now = clusterNamed(sim, healthy.metadata.name);
    const status = now === null ? null : statusOf(now);
    // A member may lag or an election may be running, so the edit only has to be on some member and in the status.
    const done = membersOf(sim, userSetOf(healthy)).some(({ mongod }) =>
      [...(mongod?.data.roles.values() ?? [])].some(({ role }) => role === 'neighbour'),
    );
    if (!done || status?.observedGeneration !== now?.metadata.generation)
      sim.trace.fail(
        'L4',
        `${healthy.metadata.name} waits for ${unhealthy.metadata.name}: ${status?.message}`,
      );
    sim.hanging = null;
    sim.log('ISOLATION', `${unhealthy.metadata.name} responds again`);
    if (going() && !(await this.#settle(sim.timeline.now + this.#convergence, going)) && going())
      sim.trace.fail('L1', `not converged after a hang ended: ${this.#unsettled()}`);
  }

  // ── L2 ─────────────────────────────────────────────────────────────────────────────────────────────────────────

  #checkEffects(effects: number): void {
    const { scenario, users } = this.ctx;
    const members = scenario.clusters.reduce((sum, { members: count }) => sum + count, 0);
    const limit = EFFECTS_EACH * (members + 7) * (1 + users.edits.length);
    if (effects > limit)
      this.#sim.trace.fail(
        'L2',
        `${effects} effects after the faults ended, more than ${limit} for ${members} members`,
      );
  }

  /** After convergence there must be no effect, no intent, and no change of phase or condition, except for lag. */
  async #staysQuiet(going: () => boolean): Promise<void> {
    const { timeline, trace, installation } = this.#sim;
    await timeline.run(Math.max(timeline.now, this.#settledAt()), going);
    // A block may have been temporary.
    const again = this.#unsettled() !== null;
    if (again && !(await this.#settle(timeline.now + this.#convergence, going)) && going())
      return trace.fail('L1', `did not stay settled: ${this.#unsettled()}`);
    if (!going()) return;
    // A new database searches its storage again on a schedule, which a long run reaches.
    const intents = (): number =>
      [...installation.disk.journal.keys()].filter((id) => !id.includes('/findEarlierData/')).length;
    const [effects, journal, shown] = [this.#effects, intents(), this.#shown()];
    // Blocked steps are retried with backoff.
    const trying = (): boolean => objectsOf(this.#sim, 'MongoDB').some((object) => blockOf(object) !== null);
    const tried = trying();
    // A member can lag briefly after it loses its sync source.
    let lagged = false;
    for (const until = timeline.now + quietOf(this.ctx.scenario.seed); timeline.now < until && going();) {
      await timeline.run(Math.min(until, timeline.now + POLL_INTERVAL), going);
      lagged ||= objectsOf(this.#sim, 'MongoDB').some((object) =>
        setsOf(object).some((set) => anyMemberLags(this.#sim, set)),
      );
    }
    if (!going()) return;
    if (tried || trying()) return;
    if (this.#effects !== effects)
      trace.fail('L2', `${this.#effects - effects} effects after everything had settled`);
    if (intents() !== journal) trace.fail('L2', 'intents after everything had settled');
    if (this.#shown() !== shown && !lagged)
      trace.fail('L2', `a status changed after everything had settled: ${shown} → ${this.#shown()}`);
  }

  #settledAt(): Millis {
    const { users, injector } = this.ctx;
    const passwords = injector.manualChanges.size > 0 || users.edits.some(({ what }) => what === 'password');
    const noticed = this.#lastEditAt + (passwords ? SETTLING_PASSWORDS : SETTLING);
    const { faults } = this.ctx.scenario;
    // A control plane whose clock went back renews certificates later.
    const back = faults.reduce(
      (sum, fault) => sum + (fault.kind === 'clockJump' ? Math.max(0, -fault.by) : 0),
      0,
    );
    const renewed = faults.map((fault) =>
      fault.kind === 'shortCertificates' ? BEGIN + fault.at + fault.millis + fault.life + back + SETTLING : 0,
    );
    // A snapshot that cannot start changes BackupReady after a while.
    const overdue = objectsOf(this.#sim, 'Backup').map(({ metadata, status }) =>
      (status as Backup['status'])?.state === 'Waiting'
        ? Date.parse(metadata.creationTimestamp) + SNAPSHOT_PATIENCE + back + SETTLING
        : 0,
    );
    return Math.max(noticed, ...renewed, ...overdue);
  }

  #shown(): string {
    const objects = objectsOf(this.#sim, 'MongoDB').map((object) => {
      const status = statusOf(object);
      const conditions = status?.conditions.map(({ type, status: is, reason }) => `${type}=${is} ${reason}`);
      return `${object.metadata.name} ${object.metadata.generation} ${status?.phase} ${conditions?.join(', ')}`;
    });
    return objects.join('; ');
  }
}

function quietOf(seed: number): Millis {
  if (seed % LONG_EVERY === 0) return LONG_QUIET;
  return seed % QUIET_EVERY === 0 ? QUIET : SHORT_QUIET;
}

/** The reason of the Blocked condition, if it is true. */
function blockOf(object: StoredObject): string | null {
  const condition = statusOf(object)?.conditions.find((c) => c.type === 'Blocked');
  return condition?.status === 'True' ? condition.reason : null;
}

function hostsOf(fault: Scenario['faults'][number]): readonly string[] {
  if ('host' in fault) return [fault.host];
  if (fault.kind === 'cutSite') return fault.hosts;
  return fault.kind === 'cutHosts' ? [fault.a, fault.b] : [];
}
