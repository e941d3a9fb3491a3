/**
 * S1: No step takes a replica set below its write majority, unless the spec allows interruption.
 *
 * When an agent stops a process, the step is checked against the actual state, in which a very recent failure does not
 * count. When a control plane sends the step, it is checked against the reports that this control plane has received.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Step } from '../../../src/mongodb/plan/core/decisions.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import type { AgentEffect } from '../agentHooks.ts';
import type { ControlPlane } from '../controlPlane.ts';
import { groupOf, objectsOf, type Part, partOf, quorumOf, setsOf } from '../groundTruth.ts';
import { type Checker, isStopAllowed, type RunContext } from '../runContext.ts';
import { Failures, votesJustChanged } from './detection.ts';

/** An observation and its report take this long. */
const BACK_AFTER: Millis = 1 * SECOND;

export const majority: Checker = (ctx) => {
  const { sim } = ctx;
  const failures = new Failures(ctx);
  /** When each member last changed its state. */
  const changedAt = new Map<string, Millis>();
  return {
    second: () => {
      for (const set of objectsOf(sim, 'MongoDB').flatMap(setsOf)) failures.update(set);
    },
    member: (mongod, outputs) => {
      if (outputs.some(({ kind }) => kind === 'stateChanged')) changedAt.set(mongod.host, sim.timeline.now);
    },
    started: (plane, provider) => {
      const mutable = provider as { -readonly [K in keyof typeof provider]: (typeof provider)[K] };
      const { perform } = provider;
      mutable.perform = (step, subject, context) => {
        const { uid, name } = subject.object.metadata;
        const part = 'member' in step ? `${uid}/${groupOf(step.member)}` : uid;
        const isAsked = isStopAllowed(ctx, part);
        const why = isAsked ? null : contradictsReports(ctx, changedAt, plane, step, subject.state, part);
        if (why !== null) sim.trace.fail('S1', `${plane.name} sends ${step.kind} in ${name}: ${why}`);
        return perform(step, subject, context);
      };
    },
    effect: (machine, effect) => {
      const why = effect.kind === 'stop' ? costsMajority(ctx, failures, effect) : null;
      if (why !== null) sim.trace.fail('S1', `${machine.name} stops ${why}`);
    },
  };
};

/** Why the step contradicts the reports that its control plane has; null if it does not. */
function contradictsReports(
  ctx: RunContext,
  changedAt: ReadonlyMap<string, Millis>,
  plane: ControlPlane,
  step: Step,
  state: State,
  set: Part,
): string | null {
  const { sim } = ctx;
  if (step.kind !== 'reload' && step.kind !== 'upgrade' && step.kind !== 'deleteRuntime') return null;
  const quorum = quorumOf(sim, set);
  const dead = (address: string): boolean => {
    const member = state.members.find((m) => `${m.address}:${m.port}` === address);
    if (member?.host == null || member.serviceId === null) return false;
    const { host, serviceId } = member;
    const process = plane.channel?.member({ host, serviceId })?.facts.process.kind;
    return process !== undefined && process !== 'running';
  };
  const target = state.members.find(({ name }) => name === step.member);
  const address = `${target?.address}:${target?.port}`;
  // It is already stopping.
  if (sim.listening.get(address)?.stopping === true) return null;
  // Stopping a member that was down until a moment ago costs no majority that Belay knew of.
  const back = sim.timeline.now - (changedAt.get(address) ?? 0) < BACK_AFTER;
  const byHand = votesJustChanged(ctx, BACK_AFTER);
  if (quorum === null || !quorum.healthy.includes(address) || back || byHand) return null;
  const others = quorum.voters.filter((voter) => voter !== address && !dead(voter));
  if (others.length >= quorum.needed) return null;
  return `its reports show that only ${others.length} other voters run, ${quorum.needed} are needed`;
}

/** Why stopping this process costs the majority; null if it does not. */
function costsMajority(
  ctx: RunContext,
  failures: Failures,
  { record, run, why }: Extract<AgentEffect, { kind: 'stop' }>,
): string | null {
  // An earlier agent began this stop, and it was checked then.
  if (record?.owner == null || run.process.stopping) return null;
  const set = partOf(record.owner);
  if (isStopAllowed(ctx, set)) return null;
  const quorum = quorumOf(ctx.sim, set);
  const { host } = run.process;
  if (quorum === null || !quorum.voters.includes(host) || !quorum.healthy.includes(host)) return null;
  if (votesJustChanged(ctx, BACK_AFTER)) return null;
  const isThere = (voter: string): boolean => quorum.healthy.includes(voter) || failures.isUndetected(voter);
  if (quorum.voters.filter((voter) => voter !== host && isThere(voter)).length >= quorum.needed) return null;
  const left = quorum.healthy.filter((voter) => voter !== host).length;
  return `${host} for ${why}: ${left} of ${quorum.voters.length} voters stay healthy, ${quorum.needed} are needed`;
}
