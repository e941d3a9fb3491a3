/** Lookups and messages for members locked by a user's maintenance task. */
import { formatMoment } from '../../../base/units.ts';
import type { LockStatus } from '../../../model/kinds/health.ts';
import type { Decision } from './decisions.ts';
import type { InMaintenance, Observed } from './types.ts';

export const holderOf = ({ maintenance = [] }: Observed, member: string): InMaintenance | null =>
  maintenance.find((held) => held.member === member) ?? null;

export const taskText = ({ task, owner, until }: Omit<InMaintenance, 'member'>): string =>
  `task ${task} (owner ${owner})${until === null ? '' : ` until ${formatMoment(until)}`}`;

export const lockStatus = ({ task, owner, until }: Omit<InMaintenance, 'member'>): LockStatus => ({
  task,
  owner,
  ...(until === null ? {} : { until: new Date(until).toISOString() }),
});

export const maintenanceText = (held: InMaintenance): string => `is in maintenance: ${taskText(held)}`;

/**
 * Host maintenance usually stops the agent too, so a disconnected agent is reported as InMaintenance while the lock is
 * held.
 */
export function asMaintenance(observed: Observed, decision: Decision): Decision {
  if (decision.kind !== 'wait' || decision.on !== 'AgentNotConnected' || decision.member === undefined)
    return decision;
  const holder = holderOf(observed, decision.member);
  if (holder === null) return decision;
  const { cause: _, ...wait } = decision;
  return { ...wait, on: 'InMaintenance', detail: `${decision.member} ${maintenanceText(holder)}` };
}
