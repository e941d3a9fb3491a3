/** Delays a lock until the primaries that it covers have stepped down. */
import { checkAvailability } from '../../../mongodb/plan/core/availability/check.ts';
import type { Fleet } from '../fleet.ts';
import { STEP_DOWN_TIME } from '../limits.ts';
import type { Refusal } from '../types.ts';
import { type CheckContext, refuse } from './context.ts';
import { contributes, modelOf } from './sets.ts';

/** Runs last, with `nodes` tentatively locked. If no other member can be elected, the outage has already been accepted. */
export function checkPrimaries(
  { fleet, stepDown, mode, now }: CheckContext,
  nodes: readonly number[],
): Refusal | null {
  if (!stepDown) return null;
  const primaries = nodes.filter((n) => {
    const set = fleet.setOf(n);
    if (set === undefined || !contributes(fleet, n)) return false;
    const { electable, problem } = checkAvailability(modelOf(fleet, set));
    if (electable.length === 0 || problem === 'WouldLoseMajority') return false;
    const mayBePrimary = fleet.state(n) === 'unknown' && !set.nodes.some((m) => isPrimary(fleet, m));
    return isPrimary(fleet, n) || (mode !== 'force' && mayBePrimary);
  });
  if (primaries.length === 0) return null;
  const by = primaries.map((n) => ({
    kind: 'primary' as const,
    set: fleet.setOf(n)?.spec.key ?? '',
    node: fleet.nodes[n]?.key ?? '',
  }));
  const message = primaries.map((n) => stepDownText(fleet, n)).join('; ');
  return refuse('DISALLOW_TEMP', 'PrimaryStepsDown', message, by, now + STEP_DOWN_TIME);
}

const isPrimary = (fleet: Fleet, n: number): boolean => fleet.nodes[n]?.role === 'PRIMARY';

function stepDownText(fleet: Fleet, n: number): string {
  const { key, paused, watched } = fleet.setOf(n)?.spec ?? {};
  const { name, note } = fleet.nodes[n] ?? {};
  if (!isPrimary(fleet, n))
    return `the state of ${name} is unknown and it may be the primary of ${key}; wait for its agent to report, or request the lock without step-down`;
  if (watched) return `${name} is primary of ${key}, which Belay only watches: run rs.stepDown() on it`;
  return paused === true
    ? `${name} is primary of ${key}, which is paused: run rs.stepDown(), or set spec.paused to false`
    : `${name} is primary of ${key} and must step down first${note === undefined ? '' : ` (${note})`}`;
}
