/** The fleet summary: one small row per database. */
import type { MongoDB, MongoDBType } from '../kinds/mongodb.ts';
import type { Phase } from '../schema/meta.ts';
import { isUnhealthy, type StatusLabel, type Summary, summarize } from './summary.ts';

/** Most urgent first. */
export const HEALTH_LEVELS = ['unhealthy', 'warning', 'changing', 'healthy', 'suspended'] as const;
export type HealthLevel = (typeof HEALTH_LEVELS)[number];

export interface FleetRow {
  readonly namespace: string;
  readonly name: string;
  readonly type: MongoDBType;
  readonly platform: string;
  readonly version: string;
  readonly phase: Phase;
  readonly health: HealthLevel;
  /** The word shown for the database, such as Down, Blocked or Ready. More may be added. */
  readonly label: StatusLabel;
  /** The number of warnings. */
  readonly warnings: number;
  /** The most urgent problem, or the current activity. */
  readonly message: string;
  readonly readyMembers: number;
  readonly totalMembers: number;
  readonly lastBackup: string | null;
}

export interface FleetPage {
  readonly items: readonly FleetRow[];
  /** Matches on all pages. */
  readonly total: number;
  /** Matches of every filter except `health`. */
  readonly counts: Readonly<Record<HealthLevel, number>>;
  readonly namespaces: readonly string[];
}

function levelOf(
  { status }: MongoDB,
  { label, message, warnings }: Summary,
): Pick<FleetRow, 'health' | 'message'> {
  if (isUnhealthy(label) || status?.phase === 'Degraded') return { health: 'unhealthy', message };
  if (status?.phase === 'Suspended') return { health: 'suspended', message };
  if (label === 'Blocked') return { health: 'warning', message };
  // The other warnings count only once no change is in progress.
  const warning = warnings.find((text) => label === 'Ready' || !status?.warnings?.includes(text));
  if (warning !== undefined) return { health: 'warning', message: warning };
  return { health: label === 'Ready' ? 'healthy' : 'changing', message };
}

export function fleetRow(database: MongoDB): FleetRow {
  const { metadata, spec, status } = database;
  const summary = summarize(database);
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    type: spec.type,
    platform: spec.platform,
    version: status?.version ?? spec.version,
    phase: status?.phase ?? 'Pending',
    label: summary.label,
    warnings: summary.warnings.length,
    ...levelOf(database, summary),
    readyMembers: status?.readyMembers ?? 0,
    totalMembers: status?.totalMembers ?? 0,
    lastBackup: status?.backup?.lastSuccessful?.restoreTo ?? null,
  };
}
