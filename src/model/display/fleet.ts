/** The health levels by which the fleet is sorted and filtered. */
import type { MongoDB } from '../kinds/mongodb.ts';
import { problemInfo, warningText } from '../kinds/problemTable.ts';
import { isUnhealthy, type Summary } from './summary.ts';

/** Most urgent first. */
export const HEALTH_LEVELS = ['unhealthy', 'warning', 'changing', 'healthy', 'suspended'] as const;
export type HealthLevel = (typeof HEALTH_LEVELS)[number];

export function levelOf(
  { status }: MongoDB,
  { label, message, warnings }: Summary,
): { readonly health: HealthLevel; readonly message: string } {
  if (isUnhealthy(label) || status?.phase === 'Degraded') return { health: 'unhealthy', message };
  if (status?.phase === 'Suspended') return { health: 'suspended', message };
  if (label === 'Blocked') return { health: 'warning', message };
  // The other warnings count only once no change is in progress.
  const alerting = status?.problems?.filter(({ code }) => problemInfo(code)?.alert).map(warningText);
  const warning =
    warnings.find((text) => !status?.warnings?.includes(text)) ??
    (label === 'Ready' ? (warnings.find((text) => alerting?.includes(text)) ?? warnings[0]) : undefined);
  if (warning !== undefined) return { health: 'warning', message: warning };
  return { health: label === 'Ready' ? 'healthy' : 'changing', message };
}
