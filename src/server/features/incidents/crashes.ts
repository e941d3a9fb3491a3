/** The crashes that an incident keeps as evidence. A status has them only until the member is back. Pure. */
import type { IncidentRecord } from '../../../engine/incidents.ts';
import { alertInfo } from '../../../model/kinds/alertTypes.ts';
import { problemInfo } from '../../../model/kinds/problemTable.ts';
import type { CrashStatus, StatusProblem } from '../../../model/kinds/statusProblem.ts';

const MAX_CRASHES = 10;

/** The unplanned crashes in a list of problems, each with the category of its incident. */
export const crashesIn = (
  problems: readonly StatusProblem[] = [],
): readonly { readonly category: string; readonly crash: CrashStatus }[] =>
  problems.flatMap(({ code, details: { crashes = [], expected } = {} }) => {
    const { category } = alertInfo(problemInfo(code)?.alert ?? 'Degraded');
    return expected ? [] : crashes.map((crash) => ({ category, crash }));
  });

export const crashesOf = ({ crashes = [] }: IncidentRecord): readonly CrashStatus[] =>
  crashes as readonly CrashStatus[];

const kindOf = ({ member, exitCode, signal, osError, limit }: CrashStatus): string =>
  [member, exitCode, signal, osError?.code, limit].join('/');

/**
 * Keeps the first crash of each member and kind, which has the original error, unless only a later report has log lines.
 * A crash loop therefore adds nothing.
 */
export function withCrashes(
  known: readonly CrashStatus[] = [],
  added: readonly CrashStatus[] = [],
): readonly CrashStatus[] {
  const kinds = Map.groupBy([...known, ...added], kindOf).values();
  const kept = [...kinds].flatMap(
    (same) => same.find(({ logLines }) => logLines.length > 0) ?? same.slice(0, 1),
  );
  return kept.length > MAX_CRASHES
    ? [...kept.slice(0, MAX_CRASHES / 2), ...kept.slice(-MAX_CRASHES / 2)]
    : kept;
}
