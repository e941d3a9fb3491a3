/**
 * The modules and what each may import: the one table behind the layer check and the picture in ARCHITECTURE.md.
 * Arrows point up only: a module may import the modules it names, never one that names it.
 */
export interface Module {
  readonly name: string;
  readonly imports: readonly string[];
  /** No I/O, no clock, no randomness, no Node types. */
  readonly pure: boolean;
  readonly purpose: string;
}

const PURE = ['base', 'model', 'mongodb/plan', 'maintenance/availability'];

export const MODULES: readonly Module[] = [
  { name: 'base', imports: [], pure: true, purpose: 'units, results, secrets, errors, seeded randomness' },
  {
    name: 'model',
    imports: ['base'],
    pure: true,
    purpose: 'the language: kinds, schemas, validation, converters',
  },
  {
    name: 'mongodb/plan',
    imports: ['base', 'model'],
    pure: true,
    purpose: 'the brain: planners, guard, preview, status',
  },
  {
    name: 'maintenance/availability',
    imports: ['base', 'model', 'mongodb/plan'],
    pure: true,
    purpose: 'may this go down now: fleet, availability rules, limits, tasks',
  },
  { name: 'engine', imports: PURE, pure: false, purpose: 'ports, queue, leases, journal, executor' },
  {
    name: 'maintenance/service',
    imports: [...PURE, 'engine'],
    pure: false,
    purpose: 'maintenance tasks and locks kept in the store, granted by one control plane at a time',
  },
  {
    name: 'mongodb/effects',
    imports: [...PURE, 'engine', 'maintenance/service'],
    pure: false,
    purpose: 'readings and effects of one cluster through the ports',
  },
  {
    name: 'store',
    imports: [...PURE, 'engine'],
    pure: false,
    purpose: 'SQLite, PostgreSQL and memory behind one port',
  },
  { name: 'security', imports: [...PURE, 'engine'], pure: false, purpose: 'CA, sealed secrets, tokens' },
  { name: 'platforms', imports: [...PURE, 'engine'], pure: false, purpose: 'where services run: hosts' },
  { name: 'channel', imports: [...PURE, 'engine'], pure: false, purpose: 'the agent channel, both ends' },
  {
    name: 'server',
    imports: [
      ...PURE,
      'engine',
      'maintenance/service',
      'mongodb/effects',
      'store',
      'security',
      'platforms',
      'channel',
    ],
    pure: false,
    purpose: 'REST and the control plane’s composition',
  },
  {
    name: 'agent',
    imports: [...PURE, 'engine', 'channel'],
    pure: false,
    purpose: 'supervisor and MongoDB commands on a host',
  },
  {
    name: 'cli',
    imports: [...PURE, 'engine', 'store', 'security', 'channel', 'server', 'agent'],
    pure: false,
    purpose: 'verbs, tables, progress; up and demo',
  },
];
