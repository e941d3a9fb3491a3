import { checkAvailability } from '../../mongodb/plan/core/availability/check.ts';
import type { StepDownRequest } from '../../mongodb/plan/core/types.ts';
import type { Fleet } from './fleet.ts';
import { modelOf } from './rules/sets.ts';
import type { Entry, Pending } from './types.ts';

/** A primary that must step down before a task is granted. */
export interface RequestedStepDown extends Omit<StepDownRequest, 'member'> {
  /** Key of the member. */
  readonly node: string;
}

export const awaitsStepDown = ({ refusal }: Pick<Pending, 'refusal'>): boolean =>
  refusal?.reason === 'PrimaryStepsDown';

/** The primaries that an action waits for. */
const primariesOf = (pending: Pending): readonly string[] =>
  awaitsStepDown(pending)
    ? (pending.refusal?.by ?? []).flatMap((b) => (b.kind === 'primary' ? [b.node] : []))
    : [];

/** One request per primary, for the highest-priority task that waits for it. */
export function stepDownRequestsOf(entries: Iterable<Entry>): readonly RequestedStepDown[] {
  const found = new Map<string, RequestedStepDown>();
  for (const entry of entries) {
    if (entry.stepDown !== true || entry.stale === true) continue;
    const { priority, mode, owner } = entry;
    for (const node of entry.pending.flatMap(primariesOf)) {
      const known = found.get(node);
      if (known !== undefined && known.priority <= priority) continue;
      found.set(node, { node, task: entry.uid ?? entry.id, owner, priority, mode });
    }
  }
  return [...found.values()];
}

/** The node is primary and another member is electable. */
export function canStepDown(fleet: Fleet, n: number): boolean {
  const [set, node] = [fleet.setOf(n), fleet.nodes[n]];
  if (set === undefined || node?.role !== 'PRIMARY') return false;
  return checkAvailability(modelOf(fleet, set), [node.key]).electable.length > 0;
}
