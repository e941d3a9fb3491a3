/** The API version of all kinds of this project. */
export const API_VERSION = 'belay.dev/v1';

/** Where an object stands as a whole. */
export const PHASES = [
  'Pending',
  'Reconciling',
  'Ready',
  'Degraded',
  'Suspended',
  'Deleting',
  'Failed',
] as const;
export type Phase = (typeof PHASES)[number];

/** Condition types of a MongoDB; more may be added, these are always there. */
export const CONDITION_TYPES = [
  'Ready',
  'Progressing',
  'Blocked',
  'ManagedSystemUsers',
  'TLSCertificate',
  'DiskSpace',
  'BackupReady',
  'Exposed',
] as const;

/** Condition types of every kind that has some. */
export const CONDITIONS_BY_KIND: Readonly<Record<string, readonly string[]>> = {
  // Only a database with spec.migration has CaughtUp.
  MongoDB: [...CONDITION_TYPES, 'CaughtUp'],
  MongoDBUser: ['Ready'],
  BackupStorage: ['Ready'],
  Topology: ['Accepted', 'HealthReported', 'Stale', 'Ready'],
};

/** Namespace of objects that name none. */
export const DEFAULT_NAMESPACE = 'default';
