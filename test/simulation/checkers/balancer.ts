/**
 * S14: Belay restarts a balancer that it has stopped, also after failures.
 *
 * No voter is restarted while the balancer is on or a chunk is migrating, unless a user has only just started it. At
 * the end the balancer is as users last set it. That is not checked if Belay could not know the setting: a manual
 * change was rolled back, was made while Belay had stopped the balancer, or coincided with a lost reply.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import type { Operation } from '../../../src/model/index.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import {
  clusterByUid,
  clusterNamed,
  configOf,
  objectsOf,
  partOf,
  primaryOf,
  specOf,
  statusOf,
  userSetOf,
} from '../groundTruth.ts';
import type { Mongod } from '../mongod.ts';
import { type Checker, isStopAllowed, type RunContext } from '../runContext.ts';
import type { BalancerChange } from '../shardedFaults.ts';
import type { Simulation } from '../simulation.ts';

/** The maximum age of a router's report when a change begins. */
const REPORT_AGE: Millis = 45 * SECOND;

/** The expected state of one balancer. */
interface Wanted {
  /** The users' last setting; null if it is ambiguous. */
  on: boolean | null;
  /** The AutoMerger's setting while the balancer is on; null if it is ambiguous. */
  autoMerge: boolean | null;
  /** Belay's last stop was answered at the first attempt, so the previous setting is known. */
  sure: boolean;
  /** Since when Belay has kept it stopped; null if it has not. */
  stoppedSince: Millis | null;
  /** The last stop command was answered. */
  answered: boolean;
  /** The last manual change: its time, the change, and the setting that is expected since. */
  manualChangeAt: Millis;
  manualChange: BalancerChange | null;
  byHand: boolean | null;
  /** When the command of a user's operation last reached a router. The operation may end after a later manual change. */
  askedAt: Millis;
}

const untouched = (): Wanted => ({
  on: true,
  autoMerge: true,
  sure: true,
  stoppedSince: null,
  answered: true,
  manualChangeAt: Number.NEGATIVE_INFINITY,
  manualChange: null,
  byHand: null,
  askedAt: Number.NEGATIVE_INFINITY,
});

export const balancer: Checker = (ctx) => {
  const { sim, injector } = ctx;
  const all = new Map<string, Wanted>();
  const handled = new Set<string>();
  /** When a restart of a member was last decided on. */
  const decided = new Map<string, Millis>();
  let balancerChanges = 0;
  const of = (uid: string): Wanted => {
    const known = all.get(uid) ?? untouched();
    all.set(uid, known);
    return known;
  };
  const update = (): void => {
    for (; balancerChanges < injector.balancerChanges.length; balancerChanges++) {
      const manualChange = injector.balancerChanges[balancerChanges] as BalancerChange;
      const { uid, on, at, autoMerge } = manualChange;
      const wanted = of(uid);
      const isDetectable = on ? wanted.answered || !losesAnswers(ctx) : wanted.stoppedSince === null;
      wanted.byHand = isDetectable ? on : null;
      wanted.on = wanted.byHand;
      wanted.autoMerge = wanted.stoppedSince === null ? autoMerge : null;
      wanted.manualChangeAt = at;
      wanted.manualChange = manualChange;
    }
    for (const operation of objectsOf(sim, 'Operation')) applyOperation(sim, operation, handled, of);
  };
  return {
    committed: (_, { state, intents = [] }) => {
      for (const { clusterUid, target } of intents) decided.set(`${clusterUid}/${target}`, sim.timeline.now);
      const record = state?.value as State | null | undefined;
      if (state === undefined || record == null) return;
      update();
      const wanted = of(state.uid);
      if (record.balancer == null) {
        if (!wanted.sure) wanted.autoMerge = null;
        wanted.stoppedSince = null;
      } else if (wanted.stoppedSince === null) {
        wanted.stoppedSince = sim.timeline.now;
        const fresh = sim.timeline.now - wanted.manualChangeAt < REPORT_AGE;
        if (fresh && losesAnswers(ctx)) wanted.on = null;
      }
      wanted.answered = record.balancer == null || record.balancer.confirmed;
      // A pending start says nothing about the previous setting.
      if (record.balancer?.waking === true) return;
      wanted.sure = record.balancer == null || (record.balancer.confirmed && record.balancer.again !== true);
    },
    second: update,
    effect: (machine, effect) => {
      const asked = effect.kind === 'run' ? /^(.*?)\/switchBalancer\//.exec(effect.stepId)?.[1] : undefined;
      if (asked !== undefined) of(asked).askedAt = sim.timeline.now;
      if (effect.kind !== 'stop' || effect.why !== 'restart' || effect.record?.owner == null) return;
      update();
      const { owner } = effect.record;
      const object = clusterByUid(sim, owner.clusterUid);
      const config = object === null ? null : shardedConfig(sim, object);
      const { process } = effect.run;
      if (config === null || process.kind === 'router' || process.phase !== 'listening') return;
      const row = configOf(sim, partOf(owner))?.members.find(({ host }) => host === process.host);
      if (row === undefined || row.votes === 0 || isShuttingDown(ctx, owner.clusterUid)) return;
      const { manualChangeAt, stoppedSince } = of(owner.clusterUid);
      const at = decided.get(`${owner.clusterUid}/${owner.member}`) ?? sim.timeline.now;
      // The restart was planned before the manual change could be known.
      if (manualChangeAt >= (stoppedSince ?? 0) && at < manualChangeAt + REPORT_AGE) return;
      const moves = config.moving !== null;
      if (config.data.balancerOn || moves)
        sim.trace.fail(
          'S14',
          `${machine.name} restarts ${owner.member} while ${moves ? 'a chunk moves' : 'the balancer runs'}`,
        );
    },
    end: () => {
      update();
      for (const object of objectsOf(sim, 'MongoDB')) checkFinalState(sim, object, of(object.metadata.uid));
    },
  };
};

/** A deletion or suspension does not wait for migrations. */
function isShuttingDown(ctx: RunContext, uid: string): boolean {
  const object = clusterByUid(ctx.sim, uid);
  if (object === null || object.metadata.deletionTimestamp !== null || specOf(object).suspend) return true;
  return ctx.stopRequestedAt.has(uid) && isStopAllowed(ctx, uid);
}

/** Replies may be lost, or a control plane may crash before it stores them. */
const losesAnswers = ({ scenario: { rates, faults } }: RunContext): boolean =>
  rates.answerLost + rates.requestLost + rates.shardingLost + rates.shardingCrashes + rates.crashes > 0 ||
  rates.storeAnswerLost > 0 ||
  faults.length > 0;

/** Updates the expected state from an operation. */
function applyOperation(
  sim: Simulation,
  operation: StoredObject,
  handled: Set<string>,
  of: (uid: string) => Wanted,
): void {
  const { type, mongodbResourceRef } = operation.spec as Operation['spec'];
  if (type !== 'StartBalancer' && type !== 'StopBalancer') return;
  const state = (operation.status as Operation['status'])?.state;
  const uid = clusterNamed(sim, mongodbResourceRef.name)?.metadata.uid;
  if (uid === undefined || state === undefined || handled.has(operation.metadata.uid)) return;
  const wanted = of(uid);
  if (state === 'Succeeded') {
    // A router may run a command late, so its order with the manual change is unknown.
    if (wanted.manualChangeAt > wanted.askedAt) [wanted.on, wanted.autoMerge] = [null, null];
    else wanted.on = wanted.autoMerge = type === 'StartBalancer';
  }
  // The command may have been sent before the cancellation.
  else if (state === 'Cancelled' || state === 'Running') [wanted.on, wanted.autoMerge] = [null, null];
  if (state !== 'Running' && state !== 'Waiting') handled.add(operation.metadata.uid);
}

/** The primary of the config servers; null if there is none, or no shard yet. */
function shardedConfig(sim: Simulation, object: StoredObject): Mongod | null {
  if (specOf(object).type !== 'ShardedCluster') return null;
  const config = primaryOf(sim, userSetOf(object));
  return config === null || config.data.shards.size === 0 ? null : config;
}

function checkFinalState(sim: Simulation, object: StoredObject, wanted: Wanted): void {
  const config = shardedConfig(sim, object);
  if (config === null || statusOf(object)?.phase !== 'Ready') return;
  // A manual change that no majority had may have been rolled back.
  if (wanted.manualChange?.kept === false && wanted.manualChangeAt > wanted.askedAt) return;
  const { balancerOn, autoMerge } = config.data;
  const say = (what: string, is: boolean): void =>
    sim.trace.fail(
      'S14',
      `the ${what} of ${object.metadata.name} is ${is ? 'on' : 'off'} and was ${is ? 'off' : 'on'}`,
    );
  if (wanted.on !== null && balancerOn !== wanted.on) say('balancer', balancerOn);
  else if (balancerOn && wanted.autoMerge !== null && autoMerge !== wanted.autoMerge)
    say('AutoMerger', autoMerge);
}
