import { formatDuration } from '../../../../base/units.ts';
import type { Decision } from '../../core/decisions.ts';
import { isHealthy, type MemberView } from '../../core/interpret.ts';
import { DRIVER_HEARTBEAT } from '../../core/limits.ts';
import { type PlannerInput, waitUntil } from '../../core/planner.ts';

/**
 * Drivers rediscover a restarted member only every `heartbeatFrequencyMS`; stepping down sooner pauses writes half a
 * second longer. This is an optimization, so a start time in the future (clock skew) is ignored.
 */
export function awaitDriverDiscovery(
  input: PlannerInput,
  primary: MemberView,
  members: readonly MemberView[],
): Decision | null {
  const back = members.flatMap((view) => {
    const process = view.facts?.process;
    if (view === primary || process?.kind !== 'running' || !isHealthy(view, members)) return [];
    const known = process.since + DRIVER_HEARTBEAT;
    return process.since <= input.now && known > input.now ? [{ name: view.member.name, known }] : [];
  });
  if (back.length === 0) return null;
  const names = back.map(({ name }) => name).join(', ');
  return waitUntil(
    'ClientsLookAgain',
    Math.max(...back.map(({ known }) => known)),
    `${primary.member.name} will step down after clients rediscover ${names}; drivers recheck unavailable members every ${formatDuration(DRIVER_HEARTBEAT)}`,
    primary.member.name,
  );
}
