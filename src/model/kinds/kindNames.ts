/** The names of the kinds. The command line reads them without loading the schemas. */

export interface KindName {
  readonly kind: string;
  readonly plural: string;
  readonly singular: string;
  readonly shortNames: readonly string[];
  /** Cluster-wide kinds are kept in the default namespace and unique by name alone. */
  readonly scope: 'namespace' | 'cluster';
}

// biome-ignore format: one row per kind
export const KIND_NAMES = {
  MongoDB: { kind: 'MongoDB', plural: 'mongodb', singular: 'mongodb', shortNames: ['mdb'], scope: 'namespace' },
  MongoDBUser: { kind: 'MongoDBUser', plural: 'mongodbusers', singular: 'mongodbuser', shortNames: ['mdbu'], scope: 'namespace' },
  BackupStorage: { kind: 'BackupStorage', plural: 'backupstorages', singular: 'backupstorage', shortNames: ['bs'], scope: 'namespace' },
  Backup: { kind: 'Backup', plural: 'backups', singular: 'backup', shortNames: ['bak'], scope: 'namespace' },
  Restore: { kind: 'Restore', plural: 'restores', singular: 'restore', shortNames: [], scope: 'namespace' },
  RestoreDrill: { kind: 'RestoreDrill', plural: 'restoredrills', singular: 'restoredrill', shortNames: ['drill', 'drills'], scope: 'namespace' },
  Rehearsal: { kind: 'Rehearsal', plural: 'rehearsals', singular: 'rehearsal', shortNames: [], scope: 'namespace' },
  MaintenanceTask: { kind: 'MaintenanceTask', plural: 'maintenancetasks', singular: 'maintenancetask', shortNames: ['task', 'tasks', 'mt'], scope: 'cluster' },
  Topology: { kind: 'Topology', plural: 'topologies', singular: 'topology', shortNames: ['topo'], scope: 'cluster' },
  Host: { kind: 'Host', plural: 'hosts', singular: 'host', shortNames: [], scope: 'cluster' },
  Operation: { kind: 'Operation', plural: 'operations', singular: 'operation', shortNames: ['op', 'ops'], scope: 'namespace' },
  Event: { kind: 'Event', plural: 'events', singular: 'event', shortNames: ['ev'], scope: 'namespace' },
} as const satisfies Readonly<Record<string, KindName>>;

/** Whether a person means this kind: by its kind, plural, singular or short name, in any case. */
export const isNamed = ({ kind, plural, singular, shortNames }: KindName, name: string): boolean =>
  [kind.toLowerCase(), plural, singular, ...shortNames].includes(name.toLowerCase());
