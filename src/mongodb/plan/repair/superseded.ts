/**
 * Brings back the members that a forced reconfiguration has left out. mongod cannot roll back writes that their old majority has
 * committed, so they copy the data again. Their agents keep the old data, and extract the writes that the survivors lack.
 */

import { SUPERSEDED } from '../../../protocol/fork.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';
import { awaitsTerm } from '../core/activity/clients.ts';
import { forksOf, withFork } from '../core/activity/forks.ts';
import { viewsOfSet } from '../core/cluster.ts';
import { setMembers } from '../core/damage.ts';
import type { StepOf } from '../core/decisions.ts';
import type { Fork } from '../core/forkState.ts';
import { isHealthy, isOutsideSet, type MemberView, primaryOf } from '../core/interpret.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../core/planner.ts';
import { memberOf, retryOf, withoutRetry } from '../core/state.ts';
import { isBeingReplaced } from '../core/topology.ts';
import type { MemberState, State } from '../core/types.ts';
import { withDamage } from './damage.ts';

/** Few, because the backups wait for this step. */
const ATTEMPTS = 4;

type Search = StepOf<'findFork'>;

function searches(input: PlannerInput): readonly Search[] {
  return forksOf(input.state).flatMap(({ uid, sets }) =>
    Object.entries(sets).flatMap(([replicaSet, { last, ends }]) => {
      const primary = ends === undefined ? primaryOf(viewsOfSet(input, replicaSet)) : null;
      return primary === null
        ? []
        : { kind: 'findFork', member: primary.member.name, fork: uid, term: last.term };
    }),
  );
}

export function withForkFound(state: State, step: Search, ends: readonly OpTime[]): State {
  const fork = forksOf(state).find(({ uid }) => uid === step.fork);
  const replicaSet = memberOf(state, step.member)?.replicaSet ?? '';
  const set = fork?.sets[replicaSet];
  if (fork === undefined || set === undefined) return state;
  const sets = { ...fork.sets, [replicaSet]: { ...set, ends, last: ends[0] ?? set.last } };
  return withFork(withoutRetry(state, 'findFork', step.member), { ...fork, sets });
}

function abandonSearches(input: PlannerInput): State {
  const isHopeless = ({ member }: Search): boolean => {
    const { facts } = input.all.find((view) => view.member.name === member) ?? {};
    const retry = retryOf(input.state, 'findFork', member);
    const keepsFailing = retry !== null && (retry.failures >= ATTEMPTS || retry.refused !== undefined);
    return facts?.simulated === true || keepsFailing;
  };
  return searches(input)
    .filter(isHopeless)
    .reduce((state, step) => withForkFound(state, step, []), input.state);
}

/** It follows the raise of the term, whose election would interrupt it. */
export const planForkSearch: Planner = (input) =>
  verdict(
    (awaitsTerm(input.state) ? [] : searches(input)).map(
      (step) =>
        backingOff(input, step.kind, step.member) ??
        act('QuorumLost', [step], "find the survivors' last write before the forced reconfiguration"),
    ),
  );

/** A resync waits for this, so that its agent is told where the history has forked. */
export const awaitsForkSearch = (state: State, { replicaSet, superseded }: MemberState): boolean =>
  superseded === true && forksOf(state).some(({ sets }) => replicaSet in sets && !sets[replicaSet]?.ends);

const reportsSuperseded = ({ facts }: MemberView): boolean =>
  facts?.process.kind === 'exited' && facts.process.code === SUPERSEDED;

/** A restore since the fork has preserved the member's data, and has given it another directory. */
function wasRestored({ state }: PlannerInput, { member, facts }: MemberView): boolean {
  const switched = Math.min(state.restore?.epoch ?? 0, facts?.data?.directory ?? 0);
  const isEarlier = ({ sets }: Fork): boolean => (sets[member.replicaSet]?.last.term ?? 0) < switched;
  return switched > 0 && member.data?.preserve === true && forksOf(state).every(isEarlier);
}

/** A control plane that was restored from before the fork learns of it only from the agent. */
function isSuperseded(input: PlannerInput, view: MemberView): boolean {
  const { member } = view;
  if (member.resync?.phase === 'syncing') return false;
  if (member.superseded === undefined) return reportsSuperseded(view) && isOutsideSet(input, member);
  if (wasRestored(input, view)) return false;
  const primary = primaryOf(setMembers(input, member));
  const hasRejoined = !member.excluded && !isOutsideSet(input, member) && isHealthy(view, input.all);
  return !(hasRejoined && primary !== null && primary.database?.term === view.database?.appliedTerm);
}

/** The member's volume has the current history again. */
function withoutLeftOut(state: State, { replicaSet, volumeId }: MemberState): State {
  return forksOf(state).reduce((next, fork) => {
    const set = fork.sets[replicaSet];
    if (set === undefined) return next;
    const { [volumeId ?? '']: _, ...leftOut } = set.leftOut;
    return withFork(next, { ...fork, sets: { ...fork.sets, [replicaSet]: { ...set, leftOut } } });
  }, state);
}

export function trackSuperseded(input: PlannerInput): State {
  return input.all.reduce((state, view) => {
    const { member } = view;
    if (isSuperseded(input, view)) return withDamage(state, member, 'superseded', true);
    return member.superseded
      ? withoutLeftOut(withDamage(state, member, 'superseded', undefined), member)
      : state;
  }, abandonSearches(input));
}

export function resyncSuperseded(input: PlannerInput): State {
  const hasReturned = (view: MemberView): boolean => {
    const { member, facts, database } = view;
    if (!member.superseded || member.resync !== undefined || member.stage === 'removing') return false;
    if (facts?.simulated || (database === null && !reportsSuperseded(view))) return false;
    return isOutsideSet(input, member) && !isBeingReplaced(input.state, member);
  };
  const resync = { id: SUPERSEDED, phase: 'leaving', discardData: false } as const;
  return input.all
    .filter(hasReturned)
    .reduce((state, { member }) => withDamage(state, member, 'resync', resync), input.state);
}
