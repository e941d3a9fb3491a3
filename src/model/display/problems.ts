/** Arranges a database's problems for its overview, so that each message and each remedy appears once. */
import { opensIncident } from '../kinds/alertTypes.ts';
import { problemInfo, warningText } from '../kinds/problemTable.ts';
import type { StatusProblem } from '../kinds/statusProblem.ts';
import { type NextStep, needsAttention, nextSteps, summarize } from './summary.ts';

export interface ListedProblem extends Partial<Pick<StatusProblem, 'code' | 'since'>> {
  readonly message: string;
  readonly severity: 'critical' | 'warning' | 'info';
  readonly remedies: readonly NextStep[];
}

export interface ProblemOverview {
  /** The remedies for the headline. */
  readonly steps: readonly NextStep[];
  /** Faults beyond the headline, critical ones first. */
  readonly faults: readonly ListedProblem[];
  /** Risks that open no incident, and planned work. */
  readonly warnings: readonly ListedProblem[];
}

const stepKey = ({ description, command }: NextStep): string => `${description} ${command}`;

/** A code of a newer release counts as a fault. */
function isFault({ code, details }: StatusProblem): boolean {
  const { severity = 'warning', source, alert } = problemInfo(code) ?? {};
  if (details?.expected || severity === 'info') return false;
  return severity === 'critical' || (alert !== undefined && opensIncident(alert)) || source !== 'Warning';
}

function severityOf({ code, details }: StatusProblem): ListedProblem['severity'] {
  const { severity = 'warning' } = problemInfo(code) ?? {};
  return details?.expected || severity === 'none' ? 'info' : severity;
}

export function problemOverview(database: Parameters<typeof summarize>[0]): ProblemOverview {
  const { problems = [] } = database.status ?? {};
  const summary = summarize(database);
  const ownSteps = new Set(problems.flatMap(({ remedies }) => remedies.map(stepKey)));
  const steps = nextSteps(database).filter(
    (step) => needsAttention(summary.label) || !ownSteps.has(stepKey(step)),
  );
  const shownSteps = new Set(steps.map(stepKey));
  const shownTexts = [summary.message];
  const listed = (problem: StatusProblem): readonly ListedProblem[] => {
    const { code, since } = problem;
    const message = warningText(problem);
    const remedies = problem.remedies.filter((remedy) => !shownSteps.has(stepKey(remedy)));
    // A block often restates a fault with more detail.
    const isRestated = problems.some(
      (other) => other.message !== problem.message && other.message.includes(problem.message),
    );
    if (remedies.length === 0 && (isRestated || shownTexts.some((text) => text.includes(message)))) return [];
    shownTexts.push(message);
    for (const remedy of remedies) shownSteps.add(stepKey(remedy));
    return [{ code, since, message, remedies, severity: severityOf(problem) }];
  };
  // A failed drill is not among the problems, and the status of an earlier release has none.
  const unlisted = (texts: readonly string[]): readonly ListedProblem[] =>
    texts
      .filter((text) => !problems.some(({ message }) => text.includes(message)))
      .map((message) => ({ message, severity: 'warning', remedies: [] }));
  const isCritical = (problem: StatusProblem): number => Number(severityOf(problem) === 'critical');
  const faults = problems.filter(isFault).sort((a, b) => isCritical(b) - isCritical(a));
  return {
    steps,
    faults: [...faults.flatMap(listed), ...unlisted(summary.details)],
    warnings: [...unlisted(summary.warnings), ...problems.filter((one) => !isFault(one)).flatMap(listed)],
  };
}
