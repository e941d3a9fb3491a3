/** Tells users when applications that were running before a recovery cannot use the database until they are restarted. */

import { DAY, formatList, formatMoment, MINUTE, type Millis } from '../../../../base/units.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import { clientAddresses, withClients } from '../../core/activity/clients.ts';
import { type MemberView, views } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import type { Observed, State } from '../../core/types.ts';
import { hasPrimaries } from './members.ts';

/** Belay cannot see whether the applications have been restarted. */
const WARNING_PERIOD: Millis = DAY;
/** Members stop reporting a cluster time a minute before their clock reaches it. */
const LEAST_LEAD: Millis = 2 * MINUTE;

const reportedClusterTime = (all: readonly MemberView[]): Millis =>
  Math.max(0, ...all.map(({ database }) => database?.futureClusterTime ?? 0));

export function trackClusterTime(state: State, observed: Observed): State {
  const reported = reportedClusterTime(views(state, observed));
  const isLater = reported > (state.clients?.futureClusterTime ?? 0);
  return isLater ? withClients(state, { futureClusterTime: reported }) : state;
}

/**
 * A server refuses a cluster time that is later than its own unless it has the key that signed it. Restored data that has the
 * key takes over the time from the first client, and then reports it again.
 */
function hasLostClusterTime(input: PlannerInput): boolean {
  const { futureClusterTime = 0 } = input.state.clients ?? {};
  const isReported = reportedClusterTime(input.all) >= futureClusterTime;
  return futureClusterTime - input.now > LEAST_LEAD && !isReported && hasPrimaries(input);
}

function restartCauses(input: PlannerInput): readonly string[] {
  const { state, desired, now } = input;
  const { replaced, unraisedAt, futureClusterTime = 0 } = state.clients ?? {};
  const isRecent = (time: Millis | undefined): boolean =>
    time !== undefined && Math.abs(now - time) < WARNING_PERIOD;
  const earlier = isRecent(replaced?.at) ? replaced?.addresses : undefined;
  const current = clientAddresses(state);
  const hasNewCa = earlier && desired.tlsMode !== 'disabled' && desired.suppliedCertificates === undefined;
  const hasMoved =
    earlier?.length && current.length > 0 && !current.some((address) => earlier.includes(address));
  return [
    ...(hasNewCa ? ['has a new CA'] : []),
    ...(hasMoved ? ['has other addresses'] : []),
    ...(isRecent(unraisedAt) ? ['may have a lower election term than their drivers accept'] : []),
    ...(hasLostClusterTime(input)
      ? [`may refuse their cluster time until ${formatMoment(futureClusterTime)}`]
      : []),
  ];
}

export function restartWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const causes = input.state.clients === undefined ? [] : restartCauses(input);
  if (causes.length === 0) return [];
  return [
    problem(
      'RestartApplications',
      `restart the applications that were connected before ${input.desired.name} was recovered or created again, because it ${formatList(causes)}`,
      manual('restart the applications, with the current connection string and CA'),
    ),
  ];
}
