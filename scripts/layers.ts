/** The modules of src/, lowest first. The dependency check and the diagram in ARCHITECTURE.md use this table. */
interface Module {
  readonly name: string;
  readonly purpose: string;
  readonly imports: readonly string[];
  /** Interface files of adapters that it may use without importing their implementations. */
  readonly interfaces?: readonly string[];
  /** No I/O, clock, randomness or Node types. */
  readonly pure?: true;
}

const PURE = ['base', 'model', 'protocol', 'api', 'mongodb/plan', 'maintenance/availability'];
const CORE = [...PURE, 'engine'];
const WITHOUT_PLANNERS = ['base', 'model', 'protocol', 'engine'];

export const MODULES: readonly Module[] = [
  { name: 'base', purpose: 'units, results, secrets, errors, Clock and Log', imports: [], pure: true },
  { name: 'model', purpose: 'API schemas, validation, converters', imports: ['base'], pure: true },
  {
    name: 'protocol',
    purpose: 'reports, configurations and commands of agents',
    imports: ['base', 'model'],
    pure: true,
  },
  {
    name: 'api',
    purpose: 'routes with their roles and schemas, and the typed client',
    imports: ['base', 'model', 'protocol'],
    pure: true,
  },
  {
    name: 'mongodb/plan',
    purpose: 'planners, guards, preview, status',
    imports: ['base', 'model', 'protocol', 'api'],
    pure: true,
  },
  {
    name: 'maintenance/availability',
    purpose: 'availability rules for maintenance locks',
    imports: ['base', 'model', 'protocol', 'mongodb/plan'],
    pure: true,
  },
  { name: 'net', purpose: 'HTTP requests, direct or through a proxy', imports: [] },
  { name: 'engine', purpose: 'generic reconciler: queue, leases, journal, executor', imports: ['base'] },
  { name: 'store', purpose: 'SQLite and PostgreSQL stores', imports: WITHOUT_PLANNERS },
  {
    name: 'security',
    purpose: 'certificate authorities, encrypted secrets, tokens',
    imports: WITHOUT_PLANNERS,
  },
  { name: 'channel', purpose: 'both ends of the agent channel', imports: [...WITHOUT_PLANNERS, 'net'] },
  {
    name: 'system',
    purpose: 'durable files, lock files, /proc, and limits of time and memory',
    imports: ['base', 'protocol', 'engine'],
  },
  {
    name: 'install',
    purpose: 'installation of MongoDB, PBM and restic',
    imports: ['base', 'model', 'net', 'system'],
  },
  {
    name: 'driver',
    purpose: "reading a MongoDB server's status and statistics",
    imports: ['base', 'protocol', 'system'],
  },
  {
    name: 'backup',
    purpose: "backup storages and their contents: PBM's files, the oplog, restic repositories",
    imports: ['base', 'model', 'protocol', 'net', 'system', 'install', 'driver'],
  },
  {
    name: 'platforms',
    purpose: 'placement, runtimes and volumes of members',
    imports: [...CORE, 'net'],
    interfaces: ['channel/agents.ts', 'channel/dedicatedHosts.ts'],
  },
  {
    name: 'maintenance/service',
    purpose: 'persistent maintenance tasks and locks',
    imports: CORE,
    interfaces: ['channel/agents.ts'],
  },
  {
    name: 'mongodb/effects',
    purpose: 'observations and effects',
    imports: [...CORE, 'maintenance/service'],
    interfaces: [
      'channel/agents.ts',
      'channel/dedicatedHosts.ts',
      'platforms/platform.ts',
      'security/types.ts',
    ],
  },
  {
    name: 'server',
    purpose: 'REST and gRPC APIs, and the composition root',
    imports: [
      ...CORE,
      'store',
      'security',
      'channel',
      'platforms',
      'maintenance/service',
      'mongodb/effects',
      'net',
      'driver',
      'backup',
    ],
  },
  {
    name: 'web',
    purpose: 'the web console, a client of the REST API',
    imports: ['base', 'model', 'protocol', 'api', 'mongodb/plan'],
    interfaces: ['engine/audit.ts'],
  },
  {
    name: 'agent',
    purpose: 'process supervision and MongoDB commands',
    imports: [...WITHOUT_PLANNERS, 'channel', 'net', 'system', 'install', 'driver', 'backup'],
  },
  {
    name: 'operator',
    purpose: 'the Kubernetes operator',
    imports: ['base', 'model', 'api', 'engine', 'security', 'net'],
  },
  {
    name: 'selftest',
    purpose: 'a workload, a majority writer and a comparison of data, which the tests use',
    imports: [],
  },
  {
    name: 'cli',
    purpose: 'the belay command',
    imports: [
      ...CORE,
      'store',
      'security',
      'channel',
      'system',
      'install',
      'server',
      'agent',
      'operator',
      'selftest',
    ],
  },
];

/** The folders and files of src/mongodb/plan, lowest first. Each may import only those before it. */
export const PLANNER_LAYERS: readonly (readonly [path: string, purpose: string])[] = [
  ['core/', 'inputs and decisions, member views, availability, health, step helpers, the operation queue'],
  ['lifecycle/provisioning/', 'volumes, runtimes, binaries and first configs'],
  ['lifecycle/bootstrap/', 'initiation and the first user'],
  ['lifecycle/sharding/', 'adding shards'],
  ['lifecycle/pods/', 'members that Kubernetes creates and deletes'],
  ['lifecycle/removal/', 'suspension and deletion'],
  ['lifecycle/membership/', 'scaling, member stages and replica set configurations'],
  ['changes/tls/', 'rotation of certificates and CAs'],
  ['changes/exposure/', 'public routes and horizons'],
  ['changes/rollout/', 'restarts, upgrades, run-time settings, FCV, oplog size and switchovers'],
  ['changes/balancer/', 'stopping the balancer for a rollout or on request'],
  ['changes/keyfile/', 'keyfile rotation'],
  ['changes/clusterAuth/', 'the change between a keyfile and X.509'],
  ['changes/users/', 'system users, MongoDBUsers and password rotation'],
  ['protection/backup/', 'PBM backups, snapshots, schedules and retention'],
  ['protection/restore/', 'restores, clones and undo'],
  ['protection/collectionRestore/', 'restoring one collection into a running database'],
  ['protection/rehearsal/', 'rehearsals of upgrades and index changes on a copy'],
  ['protection/drill/', 'restore drills'],
  ['repair/', 'lost hosts, damaged members, resyncs and replacements'],
  ['external/discovery/', 'inspecting an external replica set'],
  ['external/adoption/', 'taking one over'],
  ['external/watch/', 'monitoring one'],
  ['spec/', 'from a document to `Desired`; warnings about its fields'],
  ['steps.ts', 'the table of steps'],
  ['operations.ts', 'the table of operations'],
  ['updateState.ts', 'the order of state updates'],
  ['status/', 'conditions, events, limits of waits, warnings and remedies'],
  ['plan.ts', 'the phases and the order of planners'],
  ['preview/', '`belay plan`'],
  ['index.ts', 'exports for other modules'],
];

/** The only exception: these assemble `State` and `Step`, so they may import types from each feature's `types.ts`. */
export const PLANNER_UNIONS: readonly string[] = ['core/types.ts', 'core/decisions.ts'];

/** Folders that must stay pure. Keep tsconfig.pure.json in step. */
export const PURE_FOLDERS: readonly string[] = [
  ...MODULES.filter((module) => module.pure).map((module) => `src/${module.name}`),
  'src/platforms/hosts/placement',
];
