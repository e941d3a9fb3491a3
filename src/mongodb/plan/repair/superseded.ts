/**
 * Brings back the members that a forced reconfiguration has left out. mongod cannot roll back writes that their old majority has
 * committed, so they copy the data again. Their agents keep the old data, and extract the writes that the survivors lack.
 */

import { SUPERSEDED } from '../../../protocol/fork.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';
import { decideServing } from '../../../protocol/serving.ts';
import { awaitsTerm } from '../core/activity/clients.ts';
import { isGivingUpData, isSeeding } from '../core/activity/filling.ts';
import { forksOf, withFork, withSuperseded } from '../core/activity/forks.ts';
import { restoreStopsBackups } from '../core/activity/restore.ts';
import { viewsOfSet } from '../core/cluster.ts';
import { hasAbandonedData, setMembers } from '../core/damage.ts';
import type { StepOf } from '../core/decisions.ts';
import { type MemberView, primaryOf } from '../core/interpret.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../core/planner.ts';
import { memberOf, retryOf, withoutRetry } from '../core/state.ts';
import type { MemberState, State } from '../core/types.ts';
import { withDamage } from './damage.ts';
import { hasOlderConfig } from './olderConfig.ts';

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
export const awaitsForkSearch = (state: State, member: MemberState): boolean =>
  hasAbandonedData(member) &&
  forksOf(state).some(({ sets }) => member.replicaSet in sets && !sets[member.replicaSet]?.ends);

/** A control plane that was restored from before the fork learns of it only from the agent. */
function reportsSuperseded({ member, facts }: MemberView): boolean {
  if (facts === null || member.dataChosen || (facts.data?.epoch ?? 0) < (member.data?.epoch ?? 0))
    return false;
  return (
    (facts.withheld ?? (facts.process.kind === 'exited' ? facts.process : undefined))?.code === SUPERSEDED
  );
}

/** The member's volume was put back to a time before a forced reconfiguration, a resync or a restore. */
function wentBack({ state }: PlannerInput, view: MemberView): boolean {
  const { member, facts } = view;
  const { oplogEnd } = member;
  if (facts === null || oplogEnd === undefined || restoreStopsBackups(state)) return false;
  const reached = { kind: 'reached', epoch: oplogEnd.epoch ?? 0, term: oplogEnd.term } as const;
  const database = facts.database?.kind === 'reachable' ? facts.database : undefined;
  const hasAllData = database?.state === 'PRIMARY' || database?.state === 'SECONDARY';
  const epoch = facts.data?.epoch ?? 0;
  // A member whose agent has its latest config is about to switch to the recorded directory.
  if (epoch < reached.epoch && !hasOlderConfig(view)) return false;
  const term = hasAllData && !isSeeding(member) ? database.appliedTerm : undefined;
  return decideServing({ epoch, term }, [reached]).kind !== 'serve';
}

/** Removes the member's volume from those that a fork has left out, because the volume has the current history again. */
export function withVolumeRejoined(state: State, { replicaSet, volumeId }: MemberState): State {
  return forksOf(state).reduce((next, fork) => {
    const set = fork.sets[replicaSet];
    if (set === undefined) return next;
    const { [volumeId ?? '']: _, ...leftOut } = set.leftOut;
    return withFork(next, { ...fork, sets: { ...fork.sets, [replicaSet]: { ...set, leftOut } } });
  }, state);
}

/**
 * Whether the mark came from a copy of the member's host, which had connected while the host's own agent was away. A sole member
 * that serves the recorded directory has no later history to miss.
 */
function hasRecordedData({ state }: PlannerInput, { member, facts }: MemberView): boolean {
  const database = facts?.database?.kind === 'reachable' && !facts.withheld ? facts.database : undefined;
  const isSolePrimary = database?.writablePrimary === true && database.config?.members.length === 1;
  const epoch = facts?.data?.epoch ?? 0;
  const isRecorded = epoch > 0 && epoch === member.data?.epoch && epoch === member.abandonedEpoch;
  return (
    isSolePrimary &&
    isRecorded &&
    forksOf(state).length === 0 &&
    state.members.every((other) => other.name === member.name || other.replicaSet !== member.replicaSet)
  );
}

function trackMember(input: PlannerInput, state: State, view: MemberView): State {
  const { member, facts } = view;
  const { superseded, abandonedEpoch, resync } = member;
  // Belay 0.8.0 stored no epoch with the mark.
  if (superseded && abandonedEpoch === undefined) return withSuperseded(state, member);
  const hasOtherData = (facts?.data?.epoch ?? 0) > (abandonedEpoch ?? -1);
  const isAbandonedAgain = (hasOtherData && reportsSuperseded(view)) || wentBack(input, view);
  if (isAbandonedAgain) return withDamage(withSuperseded(state, member), member, 'oplogEnd', undefined);
  if (!superseded || !(hasOtherData || hasRecordedData(input, view)) || resync !== undefined) return state;
  const cleared = withDamage(
    withDamage(state, member, 'superseded', undefined),
    member,
    'abandonedEpoch',
    undefined,
  );
  return withVolumeRejoined(cleared, member);
}

/** Runs before the members' last writes are recorded, because it compares them with the previous record. */
export const trackSuperseded = (input: PlannerInput): State =>
  input.all.reduce((state, view) => trackMember(input, state, view), abandonSearches(input));

/** A member that a restore has assigned another directory needs no resync. */
export function resyncSuperseded(input: PlannerInput): State {
  const hasReturned = ({ member, facts }: MemberView): boolean =>
    facts !== null &&
    (member.data?.epoch ?? 0) <= (member.abandonedEpoch ?? -1) &&
    member.resync === undefined &&
    !isGivingUpData(input.state, member) &&
    primaryOf(setMembers(input, member)) !== null;
  const resync = { id: SUPERSEDED, phase: 'leaving', discardData: false } as const;
  return input.all
    .filter(hasReturned)
    .reduce((state, { member }) => withDamage(state, member, 'resync', resync), input.state);
}
