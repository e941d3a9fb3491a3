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

const PURE = ['base', 'model', 'protocol', 'mongodb/plan', 'maintenance/availability'];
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
    name: 'mongodb/plan',
    purpose: 'planners, guards, preview, status',
    imports: ['base', 'model', 'protocol'],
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
    purpose: 'durable files, lock files, /proc and time limits',
    imports: ['base', 'engine'],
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
    imports: ['base', 'model', 'protocol', 'mongodb/plan'],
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
    imports: ['base', 'model', 'engine', 'security', 'net'],
  },
  {
    name: 'cli',
    purpose: 'the belay command',
    imports: [...CORE, 'store', 'security', 'channel', 'system', 'install', 'server', 'agent', 'operator'],
  },
];

/** Folders that must stay pure. Keep tsconfig.pure.json in step. */
export const PURE_FOLDERS: readonly string[] = [
  ...MODULES.filter((module) => module.pure).map((module) => `src/${module.name}`),
  'src/platforms/hosts/placement',
];
