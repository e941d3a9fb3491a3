/** The Blocked condition and `status.remedies`. */
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition, Phase } from '../../../model/meta.ts';
import { LOSES_DATA, manual, type Remedy, remedyCommand, remedyText } from '../../../model/remedy.ts';
import { isBackupAction } from '../backup/state.ts';
import { RETRY_KEEPS_FAILING } from '../limits.ts';
import { failureText, recover } from '../planner.ts';
import { adviceOnWait, type StallInput, stalledWaits } from '../stalls.ts';
import { isUserAction } from '../state.ts';
import { remediesFor, scopeOf } from './explain.ts';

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

/** Remedies that keep all data come first. An unreachable host is not left without advice until its wait stalls. */
export function remediesStatus(input: StallInput, phase: Phase): Pick<MongoDBStatus, 'remedies'> {
  const blocking = blockingProblems(input);
  const urgent = blocking.length > 0 || phase === 'Degraded' || phase === 'Deleting';
  const unreachable = input.plan.waits
    .filter(({ on }) => urgent && on === 'AgentNotConnected')
    .map((wait) => ({ reason: wait.on, remedies: remediesFor(input, adviceOnWait(input, wait)) }));
  const remedies = [...blocking, ...unreachable]
    .flatMap(({ reason, remedies }) =>
      remedies.map((remedy) => {
        const command = remedyCommand(remedy, scopeOf(input.desired));
        return {
          reason,
          ...remedy,
          ...(command === null ? {} : { command }),
          losesData: LOSES_DATA[remedy.action],
        };
      }),
    )
    .filter(
      (one, i, all) =>
        all.findIndex((r) => r.description === one.description && r.command === one.command) === i,
    )
    .sort((a, b) => Number(a.losesData) - Number(b.losesData));
  return remedies.length === 0 ? {} : { remedies };
}
