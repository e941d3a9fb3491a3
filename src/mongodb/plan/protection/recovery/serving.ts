/** Asks `decideServing` for a whole database, and starts no member unless its data may be served. */

import { decideServing, type KnownHistory, type Serving } from '../../../../protocol/serving.ts';
import { restoreStopsBackups } from '../../core/activity/restore.ts';
import { blocked, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { ACCEPT, missingDataProblems } from '../backup/catalog/missingData.ts';
import { awaitsComparison, hasKeptVolumes, planComparison } from './keptVolumes.ts';
import { planSearch } from './ownData.ts';

export function servingOf(input: PlannerInput): Serving {
  const { state } = input;
  const { searchesOwnData = false, earlierData } = state;
  const isKept = hasKeptVolumes(input);
  // A restore replaces the outdated data, and must start the members for that.
  const isOutdated = earlierData?.outdated && (earlierData.holds || isKept) && !restoreStopsBackups(state);
  const known: readonly KnownHistory[] = [
    ...(isOutdated ? [{ kind: 'recorded' } as const] : []),
    ...(searchesOwnData || awaitsComparison(input) ? [{ kind: 'unread' } as const] : []),
  ];
  return decideServing({ isNew: searchesOwnData || isKept }, known);
}

/** Precedes the first config of every member, and all work on running members. */
export const planServing: Planner = (input) => {
  const serving = servingOf(input);
  if (serving.kind === 'serve') return null;
  if (serving.kind === 'wait') return planSearch(input) ?? planComparison(input);
  const [{ message, remedies = [] } = { message: '' }] = missingDataProblems(input);
  const [first = ACCEPT, ...others] = remedies;
  return verdict([blocked('DataSourceUnavailable', message, first, ...others)], true);
};

/** Searches the storage before any member is created, unless only the members' own agents can read it. */
export const planOwnData: Planner = (input) =>
  input.observed.capabilities.dedicatedRuntimes ? null : planSearch(input);
