/** What features report for the status: problems, and the state of their conditions while they have none. */

import type { Millis } from '../../../base/units.ts';
import {
  type BlockCode,
  type HealthCode,
  PROBLEMS,
  type ProblemCode,
} from '../../../model/kinds/problemTable.ts';
import { type ProblemDetails, reasonOf, type StatusProblem } from '../../../model/kinds/statusProblem.ts';
import type { Remedy } from '../../../model/remedies/remedy.ts';
import type { Condition } from '../../../model/schema/envelope.ts';

interface Draft<Code extends ProblemCode> {
  readonly code: Code;
  /** Tells problems with the same code apart. Absent for the whole database. */
  readonly subject?: string;
  readonly message: string;
  readonly remedies?: readonly Remedy[];
  /** Remedies whose commands the operator has already formatted. Only `status.problems` shows them. */
  readonly operatorRemedies?: StatusProblem['remedies'];
  /** The status that the problem gives its condition, if not False. */
  readonly conditionStatus?: Condition['status'];
  readonly details?: ProblemDetails;
  /** How long the problem is known to have lasted, if it can begin before it is reported. */
  readonly ageMillis?: Millis;
}

type Requiring<Field extends keyof ProblemDetails> = {
  readonly details: ProblemDetails & Required<Pick<ProblemDetails, Field>>;
};

/** The codes that need no details. */
export type PlainCode = Exclude<ProblemCode, HealthCode | BlockCode>;

/** An entry of `status.problems` before it has a start time and commands. */
export type ProblemDraft =
  | (Draft<HealthCode> & Requiring<'members' | 'expected'>)
  | (Draft<BlockCode> & Requiring<'members'>)
  | Draft<PlainCode>;

export type ConditionState = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

/** A condition shows the first report that concerns it. */
export type Report = ProblemDraft | ConditionState;

export const problem = (code: PlainCode, message: string, ...remedies: readonly Remedy[]): ProblemDraft => ({
  code,
  message,
  remedies,
});

/** One problem without remedies for each message. */
export const problemsOf = (code: PlainCode, messages: readonly string[]): readonly ProblemDraft[] =>
  messages.map((message) => ({ code, message }));

export const isProblem = (report: Report): report is ProblemDraft => 'code' in report;

export function conditionOf(report: Report): ConditionState {
  if (!isProblem(report)) return report;
  const { code, conditionStatus = 'False', message } = report;
  return { type: PROBLEMS[code].source, status: conditionStatus, reason: reasonOf(report), message };
}
