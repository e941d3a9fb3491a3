/** The promise "Quiet": planned work that goes well raises no warning, and changes no condition that reports a problem. */
import type { Step } from '../draw.ts';
import type { Scenario } from '../scenario.ts';
import { Violation } from './violation.ts';

const WITHOUT_RESTART = ['snapshot', 'prove'];
const ROUTINE = [...WITHOUT_RESTART, 'online-snapshot', 'restart'];

export async function checkQuiet(
  { shop, site, period, periods, shape }: Scenario,
  step: Step,
): Promise<void> {
  const only = (names: readonly string[]): boolean => step.every(({ name }) => names.includes(name));
  // A fault has later effects, and the restart of a shard's only member is an outage.
  if (!only(shape.shards > 0 ? WITHOUT_RESTART : ROUTINE) || periods.some(({ faults }) => faults.length > 0))
    return;
  // Ready and Progressing report that a change is under way.
  const exempt = only(WITHOUT_RESTART) ? [] : ['Ready', 'Progressing'];
  const flipped = shop.status.conditions?.find(
    ({ type, lastTransitionTime = '' }) =>
      !exempt.includes(type) && Date.parse(lastTransitionTime) > period.from,
  );
  if (flipped) throw new Violation('Quiet', `${flipped.type} changed at ${flipped.lastTransitionTime}`);
  const { items } = await site.stack.server.api.get<{ items: { spec: Record<string, string> }[] }>(
    `/api/v1/namespaces/default/mongodb/${shop.name}/events`,
  );
  const warning = items.find(
    ({ spec }) => spec['type'] === 'Warning' && Date.parse(spec['lastTimestamp']!) > period.from,
  );
  if (warning)
    throw new Violation('Quiet', `the event ${warning.spec['reason']} says: ${warning.spec['message']}`);
}
