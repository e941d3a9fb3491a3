/** Turns the reported problems into `status.problems`, `status.warnings` and `status.remedies`. */

import type { Millis } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import {
  PROBLEMS,
  type ProblemCode,
  type ProblemSource,
  warningText,
} from '../../../model/kinds/problemTable.ts';
import { type RemedyStatus, reasonOf, type StatusProblem } from '../../../model/kinds/statusProblem.ts';
import {
  type Remedy,
  type RemedyScope,
  remedyCommand,
  riskOf,
  safestFirst,
} from '../../../model/remedies/remedy.ts';
import type { ProblemDraft } from './problems.ts';

/** The list is bounded for each code, so that many problems of one kind displace no other kind. */
const MAX_PER_CODE = 20;
const MAX_REMEDIES = 20;

interface Context {
  readonly scope: RemedyScope;
  readonly before: MongoDBStatus | null;
  readonly now: Millis;
}

export function problemStatus(
  drafts: readonly ProblemDraft[],
  context: Context,
): Pick<MongoDBStatus, 'problems' | 'warnings' | 'remedies'> {
  const warnings = drafts.filter(({ code }) => PROBLEMS[code].source === 'Warning').map(warningText);
  const remedies = allRemedies(drafts, context.scope);
  return {
    problems: listed(drafts).map((draft) => published(draft, context)),
    warnings: [...new Set(warnings)],
    ...(remedies.length > 0 && { remedies }),
  };
}

function distinct<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  return [...Map.groupBy(items, keyOf).values()].flatMap((same) => same.slice(0, 1));
}

function listed(drafts: readonly ProblemDraft[]): readonly ProblemDraft[] {
  const counts = new Map<ProblemCode, number>();
  return distinct(drafts, ({ code, subject, message }) => `${code}/${subject}/${message}`).filter(
    ({ code }) => {
      const count = (counts.get(code) ?? 0) + 1;
      counts.set(code, count);
      return count <= MAX_PER_CODE && PROBLEMS[code].severity !== 'none';
    },
  );
}

function published(draft: ProblemDraft, context: Context): StatusProblem {
  const { code, subject, message, remedies = [], operatorRemedies = [], details } = draft;
  const own = remedies.toSorted(byDataRisk).map((remedy) => withCommand(remedy, context.scope));
  return {
    code,
    ...(subject && { subject }),
    since: startOf(draft, context),
    message,
    remedies: safestFirst([...distinct(own, remedyKey), ...operatorRemedies]).slice(0, MAX_REMEDIES),
    ...(details && { details }),
  };
}

/** A problem continues one of the previous status that has the same code, and the same subject or a common member. */
function startOf(
  { code, subject = '', details, ageMillis = 0 }: ProblemDraft,
  { before, now }: Context,
): string {
  const starts = (before?.problems ?? [])
    .filter((old) => old.code === code)
    .filter(
      (old) =>
        (old.subject ?? '') === subject ||
        old.details?.members?.some((member) => details?.members?.includes(member)),
    )
    .map(({ since }) => Date.parse(since));
  return new Date(Math.min(now - ageMillis, ...starts)).toISOString();
}

const byDataRisk = (a: Pick<Remedy, 'action'>, b: Pick<Remedy, 'action'>): number => riskOf(a) - riskOf(b);

const remedyKey = ({ description, command }: Pick<RemedyStatus, 'description' | 'command'>): string =>
  `${description}/${command}`;

function withCommand(
  remedy: Remedy,
  scope: RemedyScope,
): Pick<Remedy, 'action'> & Omit<RemedyStatus, 'reason'> {
  const command = remedyCommand(remedy, scope);
  const losesData = remedy.losesData === true || riskOf(remedy) > 0;
  const { patch, ...shown } = { patch: undefined, ...remedy };
  return {
    ...shown,
    ...(patch && { patch: JSON.stringify(patch) }),
    ...(command !== null && { command }),
    losesData,
  };
}

/** The remedies of these sources have no `source` field, which marks them as urgent. */
const URGENT: readonly ProblemSource[] = ['Health', 'List', 'Blocked'];

/** The remedies that lose nothing come first. In each half, the urgent ones precede those for conditions and warnings. */
function allRemedies(drafts: readonly ProblemDraft[], scope: RemedyScope): readonly RemedyStatus[] {
  const remedies = drafts
    .flatMap((draft) => {
      const { source: shownIn, severity } = PROBLEMS[draft.code];
      // Mere advice must not appear among the remedies for an outage.
      const source = shownIn === 'List' && severity === 'info' ? 'Warning' : shownIn;
      const origin = { reason: reasonOf(draft), ...(!URGENT.includes(source) && { source }) };
      return (draft.remedies ?? []).map((remedy) => ({ ...origin, ...withCommand(remedy, scope) }));
    })
    .sort((a, b) => Number('source' in a) - Number('source' in b) || byDataRisk(a, b));
  return safestFirst(distinct(remedies, remedyKey));
}
