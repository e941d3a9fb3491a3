/** The fleet summary: one small row per database. */
import type { MongoDB, MongoDBType } from './kinds/mongodb.ts';
import type { Condition, Phase } from './meta.ts';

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

/** Reasons for a false condition that mean a feature is not in use at present. */
const NOT_IN_USE = ['NotConfigured', 'NotCreated', 'Private', 'Suspended', 'Deleting', 'Restoring'];

/** Ready and Progressing only repeat the phase. */
export function isProblem({ type, status, reason }: Condition): boolean {
  if (type === 'Blocked') return status === 'True';
  return status === 'False' && type !== 'Ready' && type !== 'Progressing' && !NOT_IN_USE.includes(reason);
}

function healthOf({ metadata, status }: MongoDB): Pick<FleetRow, 'health' | 'message'> {
  const { phase, message = 'waiting for the first reconcile' } = status ?? {};
  if (phase === 'Failed' || phase === 'Degraded') return { health: 'unhealthy', message };
  if (phase === 'Suspended') return { health: 'suspended', message };
  const problem = status?.conditions?.find(
    (condition) => isProblem(condition) && (phase === 'Ready' || condition.type !== 'BackupReady'),
  );
  if (problem !== undefined) return { health: 'warning', message: problem.message };
  const drill = status?.drills?.lastFailed;
  if (drill !== undefined) return { health: 'warning', message: `restore drill failed: ${drill.message}` };
  if (phase !== 'Ready') return { health: 'changing', message };
  if (status?.observedGeneration !== metadata.generation)
    return { health: 'changing', message: 'the latest change has not been reconciled yet' };
  const warning = status?.warnings?.[0];
  return warning === undefined ? { health: 'healthy', message } : { health: 'warning', message: warning };
}

export function fleetRow(database: MongoDB): FleetRow {
  const { metadata, spec, status } = database;
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    type: spec.type,
    platform: spec.platform,
    version: status?.version ?? spec.version,
    phase: status?.phase ?? 'Pending',
    ...healthOf(database),
    readyMembers: status?.readyMembers ?? 0,
    totalMembers: status?.totalMembers ?? 0,
    lastBackup: status?.backup?.lastSuccessful?.restoreTo ?? null,
  };
}
