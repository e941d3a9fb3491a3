/**
 * Clients of the maintenance service. They request locks, take down only what is granted, bring it back, and release
 * the locks or let them expire. A request without a reply is repeated.
 */

import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { Action, ActionView, TaskReply, TaskSpec } from '../../src/maintenance/availability/index.ts';
import type { MaintenanceService } from '../../src/maintenance/service/index.ts';
import { objectsOf } from './groundTruth.ts';
import type { Machine } from './machine.ts';
import type { Simulation } from './simulation.ts';
import type { TaskPlan } from './tasks.ts';

/** How often leftover tasks are deleted. */
const CLEANUP_INTERVAL: Millis = 5 * SECOND;
/** After this time, a request is repeated. */
const REQUEST_TIMEOUT: Millis = 8 * SECOND;
/** Work must end this long before its lock expires, or it does not begin. */
const MARGIN: Millis = 5 * SECOND;
/** After this time a lock is released even if its members are still down. */
const RETURN_LIMIT: Millis = 60 * SECOND;

interface Task {
  readonly plan: TaskPlan;
  readonly begunAt: Millis;
  /** The ids of the granted actions, and of those in progress. */
  readonly seen: Set<string>;
  readonly working: Set<string>;
  waiting: boolean;
  over: boolean;
}

export class MaintenanceClients {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #tasks: Task[] = [];
  #leaving = false;

  constructor(sim: Simulation, plans: readonly TaskPlan[]) {
    this.#sim = sim;
    this.#rng = sim.rng.fork('maintainers');
    for (const plan of plans) sim.timeline.after(plan.at, () => this.#begin(plan));
  }

  /** No task begins any more. Waiting tasks are deleted, and work in progress is finished. */
  end(): void {
    this.#leaving = true;
    this.#cleanUp();
  }

  /** A delayed request may recreate a task that its owner has deleted. */
  #cleanUp(): void {
    const there = new Set(objectsOf(this.#sim, 'MaintenanceTask').map(({ metadata }) => metadata.name));
    for (const task of this.#tasks) if (task.over && there.has(task.plan.name)) this.#drop(task);
    this.#sim.timeline.after(CLEANUP_INTERVAL, () => this.#cleanUp());
  }

  /** Describes an unfinished or leftover task; null if there is none. */
  get left(): string | null {
    const task = this.#tasks.find(({ over }) => !over);
    if (task !== undefined) return `task ${task.plan.name} has not ended`;
    const [object] = objectsOf(this.#sim, 'MaintenanceTask');
    return object === undefined ? null : `task ${object.metadata.name} was left behind`;
  }

  // ── requests ─────────────────────────────────────────────────────────────────────────────────────────────────

  #begin(drawn: TaskPlan): void {
    const names = drawn.names.filter((name) => isThere(this.#sim, drawn.scope, name));
    if (this.#leaving || names.length === 0) return;
    const plan = { ...drawn, names };
    const { now } = this.#sim.timeline;
    const task = {
      plan,
      begunAt: now,
      seen: new Set<string>(),
      working: new Set<string>(),
      waiting: true,
      over: false,
    };
    this.#tasks.push(task);
    if (plan.dry) this.#explain(task);
    else this.#create(task);
  }

  #explain(task: Task): void {
    const name = `dry-${task.plan.name}`;
    const then = (reply: TaskReply): void => {
      this.#checkReply(task, reply);
      if (traces(this.#sim, name)) this.#fail(`the dry run ${name} left something behind`);
      this.#create(task);
    };
    this.#ask(
      (gate) => gate.create({ ...specOf(task.plan), uid: name, dryRun: true }, undefined),
      then,
      () => this.#create(task),
    );
  }

  #create(task: Task): void {
    this.#ask(
      (gate) => gate.create(specOf(task.plan), undefined),
      (reply) => {
        this.#log(
          `${task.plan.name} asks for ${task.plan.names.join(', ')}: ${reply.status} ${reply.issues.join('; ')}`,
        );
        // An earlier request may have created the task and lost its reply.
        if (reply.status === 'SUCCESS') this.#onReply(task, reply);
        else if (reply.issues.join().includes('already exists')) this.#refresh(task);
        else task.over = true;
      },
      () => this.#later(task, () => this.#create(task)),
    );
  }

  #refresh(task: Task): void {
    if (task.over) return;
    const { now } = this.#sim.timeline;
    const givesUp = this.#leaving || now - task.begunAt > task.plan.patience;
    const { end } = task.plan;
    const has = !task.waiting && task.seen.size > 0;
    const drops = givesUp ? end !== 'expire' || !has : end === 'drop' && has;
    if (drops && task.working.size === 0) {
      this.#drop(task);
      return;
    }
    this.#ask(
      (gate) => (task.waiting && !givesUp ? gate.refresh(task.plan.name) : gate.get(task.plan.name)),
      (reply) => this.#onReply(task, reply),
      () => this.#later(task, () => this.#refresh(task)),
    );
  }

  #drop(task: Task): void {
    this.#ask(
      (gate) => gate.drop(task.plan.name),
      (reply) => {
        this.#log(`${task.plan.name} is dropped: ${reply.status}`);
        if (reply.status === 'UNAVAILABLE') this.#later(task, () => this.#drop(task));
        else task.over = true;
      },
      () => this.#later(task, () => this.#drop(task)),
    );
  }

  /** Asks a random control plane. Calls `again` after a failure or a timeout. */
  #ask<T>(
    what: (gate: MaintenanceService) => Promise<T>,
    then: (answer: T) => void,
    again: () => void,
  ): void {
    const { timeline, planes } = this.#sim;
    const alive = planes.filter(({ alive: running, gate }) => running && gate !== null);
    const gate = alive[this.#rng.below(Math.max(1, alive.length))]?.gate ?? null;
    let open = true;
    const once = (act: () => void): void => {
      if (!open) return;
      open = false;
      act();
    };
    timeline.after(REQUEST_TIMEOUT, () => once(again));
    if (gate === null) return;
    timeline.hasPromises = true;
    what(gate).then(
      (answer) => once(() => then(answer)),
      () => once(again),
    );
  }

  #later(task: Task, act: () => void): void {
    this.#sim.timeline.after(500 + this.#rng.below(2 * SECOND), () => {
      if (!task.over) act();
    });
  }

  // ── replies ──────────────────────────────────────────────────────────────────────────────────────────────────

  #onReply(task: Task, reply: TaskReply): void {
    if (reply.entry === null) {
      // The service deletes a task whose actions have all ended.
      if (task.working.size === 0) task.over = true;
      else this.#later(task, () => this.#refresh(task));
      return;
    }
    this.#checkReply(task, reply);
    const actions = reply.groups.flat();
    task.waiting = actions.some(({ status }) => status === 'PENDING');
    for (const action of actions) {
      if (action.id === null || task.seen.has(action.id)) continue;
      task.seen.add(action.id);
      this.#work(task, action, action.id);
    }
    this.#later(task, () => this.#refresh(task));
  }

  /** S13: a refusal has a reason and a time, and a group is granted whole or not at all. */
  #checkReply({ plan }: Task, reply: TaskReply): void {
    const actions = reply.groups.flat();
    const pending = actions.filter(({ status }) => status === 'PENDING');
    const silent = pending.find(({ refusal }) => refusal !== null && refusal.message === '');
    if (silent !== undefined) this.#fail(`${plan.name} is refused ${silent.reason} without a message`);
    const performed = actions.length - pending.length;
    if (plan.together && pending.length > 0 && performed > 0)
      this.#fail(`${performed} of ${actions.length} actions of the group ${plan.name} are granted`);
  }

  // ── work ─────────────────────────────────────────────────────────────────────────────────────────────────────

  #work(task: Task, view: ActionView, id: string): void {
    const { plan } = task;
    const { timeline } = this.#sim;
    const machine = this.#machineOf(view.action);
    const ends = timeline.now + plan.workMillis + MARGIN;
    const tooLate =
      view.deadline === null || view.deadline < ends || plan.duration < plan.workMillis + MARGIN;
    this.#log(`${plan.name} has ${nameOf(view.action)} (${id})${tooLate ? ', too late for any work' : ''}`);
    if (tooLate || machine === null) {
      this.#finish(task, id);
      return;
    }
    task.working.add(id);
    timeline.after(100 + this.#rng.below(500), () => {
      if (plan.work === 'reboot' && plan.scope === 'hosts') machine.crash();
      else if (plan.work !== 'inspect') killOn(machine, view.action);
    });
    timeline.after(600 + plan.workMillis, () => {
      if (plan.work === 'reboot' && plan.scope === 'hosts') machine.boot();
      this.#releaseWhenUp(task, view.action, id, timeline.now + RETURN_LIMIT);
    });
  }

  /** Releases the lock when all its members are reported as up. */
  #releaseWhenUp(task: Task, action: Action, id: string, until: Millis): void {
    const again = (): void => this.#later(task, () => this.#releaseWhenUp(task, action, id, until));
    this.#ask(
      (gate) => gate.nodes(),
      (nodes) => {
        const there = nodes.filter(({ node }) => isOn(action, node.host, node.key));
        const back = there.every(({ node }) => node.state === 'up');
        if (back || this.#sim.timeline.now > until) this.#finish(task, id);
        else again();
      },
      again,
    );
  }

  #finish(task: Task, id: string): void {
    task.working.delete(id);
    this.#log(`${task.plan.name} is done with ${id}`);
    if (task.plan.end === 'complete') this.#complete(task, id);
  }

  #complete(task: Task, id: string): void {
    this.#ask(
      (gate) => gate.complete([id]),
      ({ status }) => this.#log(`${task.plan.name} releases ${id}: ${status}`),
      () => this.#later(task, () => this.#complete(task, id)),
    );
  }

  #machineOf({ scope }: Action): Machine | null {
    if (scope.kind === 'host') return this.#sim.machines.get(scope.host) ?? null;
    if (scope.kind !== 'node') return null;
    const member = scope.node.slice(scope.node.indexOf('/') + 1);
    for (const machine of this.#sim.machines.values())
      for (const { owner } of machine.disk.services.values()) if (owner?.member === member) return machine;
    return null;
  }

  #fail(why: string): void {
    this.#sim.trace.fail('S13', why);
  }

  #log(what: string): void {
    this.#sim.log('maintenance', what);
  }
}

function specOf(plan: TaskPlan): TaskSpec {
  const actions = plan.names.map((name): Action => {
    const scope =
      plan.scope === 'hosts'
        ? { kind: 'host' as const, host: name }
        : { kind: 'node' as const, node: `default/${name}` };
    return { type: 'lock', scope, duration: plan.duration };
  });
  const { name: uid, owner, mode, priority, maxInFlight, stepDown } = plan;
  const groups = plan.together ? [actions] : actions.map((action) => [action]);
  return { uid, owner, description: plan.work, mode, priority, dryRun: false, maxInFlight, stepDown, groups };
}

/** Tasks name only hosts and members that exist. */
const isThere = (sim: Simulation, scope: TaskPlan['scope'], name: string): boolean =>
  [...sim.machines.values()].some(({ name: host, disk }) =>
    [...disk.services.values()].some(({ owner }) =>
      scope === 'hosts' ? host === name && owner !== null : owner?.member === name,
    ),
  );

const nameOf = ({ scope }: Action): string =>
  scope.kind === 'host' ? scope.host : scope.kind === 'node' ? scope.node : 'disks';

const isOn = ({ scope }: Action, host: string, key: string): boolean =>
  scope.kind === 'host' ? scope.host === host : scope.kind === 'node' && scope.node === key;

function killOn(machine: Machine, { scope }: Action): void {
  for (const [id, run] of [...machine.runs]) {
    const member = machine.disk.services.get(id)?.owner?.member;
    if (scope.kind === 'node' && scope.node !== `default/${member}`) continue;
    run.process.kill('SIGKILL');
  }
}

/** Whether the store has any record of a task. */
function traces(sim: Simulation, name: string): boolean {
  const { objects, states } = sim.installation.disk;
  const text = states.get('maintenance')?.text ?? '';
  return (
    text.includes(`"${name}"`) ||
    [...objects.values()].some(({ kind, metadata, spec }) => {
      const uid = (spec as { readonly uid?: string } | null)?.uid ?? metadata.name;
      return kind === 'MaintenanceTask' && uid === name;
    })
  );
}
