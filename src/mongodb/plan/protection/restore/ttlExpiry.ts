/** Keeps the TTL monitor off from a restore with `pauseExpiry` until a ResumeExpiry operation, and during a migration. */

import { awaitsCutover } from '../../core/activity/migration.ts';
import { awaitsClone, expiryGoal } from '../../core/activity/restore.ts';
import { type MemberView, stateOf } from '../../core/interpret.ts';
import { ended, type OperationRule, RUNNING } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import type { State } from '../../core/types.ts';
import { withExpiry, withRestore } from './state.ts';
import type { RestoreRequest } from './types.ts';

type Input = Pick<PlannerInput, 'state' | 'desired' | 'all'>;

/**
 * A clone is made to show its source's earlier data, which TTLs would delete within a minute, so it pauses expiry by default.
 * Whatever chooses the latest data for a new database sets `pauseExpiry: false`, because that database may be meant to serve.
 */
export function withDefaultPause<R extends RestoreRequest>(
  { state, desired }: Pick<Input, 'state' | 'desired'>,
  request: R,
): R {
  const source = awaitsClone(state) ? (state.restore?.dataSource ?? desired.clone) : undefined;
  if (!source || request.pauseExpiry !== undefined || source.pauseExpiry === false) return request;
  return { ...request, pauseExpiry: true, ...(!source.pauseExpiry && { pausesByDefault: true }) };
}

/** Pauses expiry when a restore begins, and follows a decision of the members that the state has lost. */
export function trackExpiry({ state, all, now }: PlannerInput): State {
  const next = all.reduce((known, { facts }) => {
    const { paused = false, at = 0 } = facts?.expiry ?? {};
    return at > (known.restore?.expiry?.at ?? 0) ? withRestore(known, { expiry: { paused, at } }) : known;
  }, state);
  const { active, expiry } = next.restore ?? {};
  return active?.pauseExpiry && active.outcome === undefined && !expiry?.paused
    ? withExpiry(next, true, now, active.uid)
    : next;
}

/** A member without a config gets the goal with its first one. */
function isBehind(state: State, { member, facts }: MemberView): boolean {
  const goal = expiryGoal(state, member);
  return goal !== undefined && facts?.assigned !== undefined && facts.expiry?.at !== goal.at;
}

/** Runs before the steps of a restore. Only a primary deletes documents, so no other member holds the restore up. */
export const planTtlExpiry: Planner = (input) => {
  const { state, all } = input;
  const behind = all.filter((view) => isBehind(state, view));
  const waits = behind.map(({ member }) => backingOff(input, 'setExpiry', member.name));
  const steps = behind.flatMap(({ member }, i) => {
    const expiry = expiryGoal(state, member);
    return expiry === undefined || waits[i] !== null
      ? []
      : ({ kind: 'setExpiry', member: member.name, expiry } as const);
  });
  const { active, expiry } = state.restore ?? {};
  const detail = `${expiry?.paused ? 'pause' : 'resume'} the expiry of documents`;
  const because = runningWork(state, 'Cutover') === undefined ? 'Restoring' : 'Migrating';
  return verdict(
    [steps.length === 0 ? null : act(because, steps, detail), ...waits],
    active?.pauseExpiry === true && behind.some((view) => stateOf(view) === 'PRIMARY'),
  );
};

/** The running members that have not confirmed the goal. */
const unconfirmed = ({ state, all }: Input): readonly MemberView[] =>
  all.filter(({ member, facts, database }) => {
    const goal = expiryGoal(state, member);
    return (
      goal !== undefined && database !== null && !(facts?.expiry?.at === goal.at && facts.expiry.applied)
    );
  });

export const isExpiryConfirmed = (input: Input): boolean => unconfirmed(input).length === 0;

export function expiryWarnings(input: Input): readonly ProblemDraft[] {
  if (!input.state.restore?.expiry?.paused || awaitsCutover(input.state)) return [];
  const others = unconfirmed(input).map(({ member }) => member.name);
  const except = others.length === 0 ? '' : `, which is not confirmed on ${others.join(', ')}`;
  return [
    problem('ExpiryPaused', `expiry is paused since a restore${except}: TTL indexes delete no documents`, {
      action: 'ResumeExpiry',
      description: 'when the expired documents are no longer needed, resume expiry',
    }),
  ];
}

export const RESUME_EXPIRY: OperationRule = {
  reached: (input) => {
    const { state, desired } = input;
    if (awaitsCutover(state) || state.restore?.expiry?.paused || !isExpiryConfirmed(input)) return null;
    return `expiry is not paused on ${desired.name}; to set the TTLs of restored collections, name their Restore in spec.restore (--restore)`;
  },
  begin: ({ state, now }) => ({ work: { kind: 'ResumeExpiry' }, state: withExpiry(state, false, now) }),
  progress: (input) => {
    if (input.state.restore?.expiry?.paused) return ended('Cancelled', 'a restore has paused expiry again');
    return isExpiryConfirmed(input) ? ended('Succeeded', 'expiry is resumed') : RUNNING;
  },
};
