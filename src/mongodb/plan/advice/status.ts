/** The Blocked condition and `status.remedies`. */
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition, Phase } from '../../../model/meta.ts';
import { DATA_RISK, manual, type Remedy, remedyCommand, remedyText } from '../../../model/remedy.ts';
import { isBackupAction } from '../backup/state.ts';
import { RETRY_KEEPS_FAILING } from '../limits.ts';
import { holderOf } from '../maintenanceLocks.ts';
import { failureText, recover } from '../planner.ts';
import { type StallInput, stalledWaits } from '../stalls.ts';
import { everyMember, isUserAction } from '../state.ts';
import { remediesFor, scopeOf } from './explain.ts';
import { hostRecovery } from './recovery.ts';

interface Problem {
  readonly reason: string;
  readonly detail: string;
  readonly remedies: readonly Remedy[];
}

function blockingProblems(input: StallInput): readonly Problem[] {
  const { plan, state } = input;
  if (plan.blocks.length > 0)
    return plan.blocks.map(({ by, detail, remedies }) => ({ reason: by, detail, remedies }));
  const failing = state.retries.find(
    (r) => r.failures >= RETRY_KEEPS_FAILING && !isUserAction(r.action) && !isBackupAction(r.action),
  );
  if (failing === undefined)
    return stalledWaits(input).map(({ detail, advice }) => ({
      reason: 'Stalled',
      detail,
      remedies: remediesFor(input, advice),
    }));
  const { action, member, failures } = failing;
  return [
    {
      reason: 'KeepsFailing',
      detail: `${action} of ${member} keeps failing (${failures} times): ${failureText(failing)}`,
      remedies: remediesFor(input, [
        manual('correct the reported error; the step is retried'),
        recover(member),
      ]),
    },
  ];
}

export function blockedCondition(
  input: StallInput,
): Pick<Condition, 'type' | 'status' | 'reason' | 'message'> {
  const problems = blockingProblems(input);
  const reason = problems[0]?.reason;
  if (reason === undefined)
    return {
      type: 'Blocked',
      status: 'False',
      reason: 'NothingInTheWay',
      message: 'reconciliation is not blocked',
    };
  const scope = scopeOf(input.desired);
  const message = problems
    .map(({ detail, remedies }) => `${detail}; ${remedyText(remedies, scope)}`)
    .join(' · ');
  return { type: 'Blocked', status: 'True', reason, message };
}

/** Silent agents get advice at once, also when a restore or a deletion hides their waits. */
function silentAgents(input: StallInput): readonly Omit<Problem, 'detail'>[] {
  const { observed, state, desired } = input;
  return (desired.deleting === null ? state.members : everyMember(state))
    .filter(
      ({ name, host }) =>
        holderOf(observed, name) === null && !observed.hosts.some((h) => h.name === host && h.connected),
    )
    .map((member) => ({ reason: 'AgentNotConnected', remedies: hostRecovery(input, member) }));
}

/** From the least to the most destructive. */
export function remediesStatus(input: StallInput, phase: Phase): Pick<MongoDBStatus, 'remedies'> {
  const settled = phase === 'Ready' || phase === 'Suspended';
  const remedies = [...(settled ? [] : silentAgents(input)), ...blockingProblems(input)]
    .flatMap(({ reason, remedies }) =>
      remedies.map((remedy) => {
        const command = remedyCommand(remedy, scopeOf(input.desired));
        return {
          reason,
          ...remedy,
          ...(command === null ? {} : { command }),
          losesData: DATA_RISK[remedy.action] > 0,
        };
      }),
    )
    .filter(
      (one, i, all) =>
        all.findIndex((r) => r.description === one.description && r.command === one.command) === i,
    )
    .sort((a, b) => DATA_RISK[a.action] - DATA_RISK[b.action]);
  return remedies.length === 0 ? {} : { remedies };
}
