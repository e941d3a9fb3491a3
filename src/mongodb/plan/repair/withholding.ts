/** Has the agents stop the members whose data must not be served, and lets those members run again after a user's choice. */

import { manual } from '../../../model/remedies/remedy.ts';
import { lacks, upgradeAdvice } from '../../../protocol/features.ts';
import { SUPERSEDED } from '../../../protocol/fork.ts';
import { decideServing, OUTDATED, type Serving } from '../../../protocol/serving.ts';
import type { Decision } from '../core/decisions.ts';
import type { MemberView } from '../core/interpret.ts';
import {
  act,
  backingOff,
  memberBlocked,
  mergeActions,
  type Planner,
  type PlannerInput,
  verdict,
} from '../core/planner.ts';
import { isRouter } from '../core/topology.ts';
import type { State } from '../core/types.ts';
import { servingOf } from '../protection/recovery/serving.ts';
import { withDamage } from './damage.ts';
import type { ServingStep } from './types.ts';

const MESSAGES = {
  [SUPERSEDED]: 'it is superseded: its replica set has continued with another history of the data',
  [OUTDATED]: 'the database has outdated data, and lacks writes that are backed up',
};

function memberServing({ member, facts }: MemberView, database: Serving): Serving {
  if (member.abandonedEpoch === undefined) return database;
  const own = decideServing({ epoch: facts?.data?.epoch ?? 0 }, [
    { kind: 'abandoned', epoch: member.abandonedEpoch },
  ]);
  return own.kind === 'serve' ? database : own;
}

/** The step that makes the member's agent agree with the decision; null if it does. */
function stepFor(view: MemberView, database: Serving): ServingStep | null {
  const { member, facts } = view;
  if (facts === null || member.activated === null || isRouter(member)) return null;
  const [serving, marked] = [memberServing(view, database), facts.withheld?.code];
  const target = { member: member.name, epoch: facts.data?.epoch ?? 0 };
  // An agent that has found later writes reports them, so the decision has included them.
  if (serving.kind === 'serve')
    return marked === OUTDATED || (marked && member.dataChosen) ? { kind: 'serveData', ...target } : null;
  if (serving.kind === 'wait' || marked === serving.code || marked === SUPERSEDED) return null;
  const code = serving.code === SUPERSEDED ? SUPERSEDED : OUTDATED;
  return { kind: 'withholdData', ...target, code, message: MESSAGES[code] };
}

function decide(input: PlannerInput, view: MemberView, database: Serving): readonly Decision[] {
  const { member, facts } = view;
  const step = stepFor(view, database);
  if (step === null) return [];
  if (lacks(facts, 'withholding')) {
    const isPrimary = facts?.database?.kind === 'reachable' && facts.database.writablePrimary;
    if (step.kind === 'serveData' || !isPrimary) return [];
    const reason = step.code === SUPERSEDED ? SUPERSEDED : 'DataSourceUnavailable';
    const advice = manual(`stop the applications; ${upgradeAdvice(member.host, 'withholding')}`);
    return [
      memberBlocked(member.name, reason, `${member.name} accepts writes, although ${step.message}`, advice),
    ];
  }
  const verb = step.kind === 'withholdData' ? 'stop serving' : 'serve';
  return [
    backingOff(input, step.kind, member.name) ??
      act('LaterHistory', [step], `${verb} the data of ${member.name}`),
  ];
}

/** Precedes all other work, because each write to such data is lost. */
export const planWithholding: Planner = (input) => {
  const database = servingOf(input);
  return verdict(mergeActions(input.all.flatMap((view) => decide(input, view, database))));
};

/** Forgets a user's choice once the member's agent follows it, and the failures of steps that are no longer needed. */
export function trackWithholding(input: PlannerInput): State {
  const chosen = input.all.filter(({ member, facts }) => member.dataChosen && facts && !facts.withheld);
  const state = chosen.reduce(
    (next, { member }) => withDamage(next, member, 'dataChosen', undefined),
    input.state,
  );
  const retries = state.retries.filter(
    ({ action, member }) =>
      (action !== 'withholdData' && action !== 'serveData') ||
      input.all.some(
        (view) => view.member.name === member && stepFor(view, servingOf(input))?.kind === action,
      ),
  );
  return retries.length === state.retries.length ? state : { ...state, retries };
}
