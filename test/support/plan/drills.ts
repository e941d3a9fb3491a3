/** Inputs for the drill planner. */
import { GIB, HOUR } from '../../../src/base/units.ts';
import type { MongoDBSpec, MongoDBStatus } from '../../../src/model/index.ts';
import { discoveredBackups } from '../../../src/mongodb/plan/protection/backup/catalog/discovery.ts';
import { type DrillInput, planDrill, withCheck } from '../../../src/mongodb/plan/protection/drill/plan.ts';
import type { BackupInfo } from '../../../src/protocol/backupInfo.ts';

export const pbmBackup = (restoreTo: number, change: Partial<BackupInfo> = {}): BackupInfo => ({
  name: new Date(restoreTo).toISOString(),
  type: 'logical',
  state: 'succeeded',
  sizeBytes: GIB,
  startedAt: restoreTo,
  finishedAt: restoreTo,
  restoreTo,
  mongodbVersion: '8.0.23',
  fcv: '8.0',
  replicaSets: [{ name: 'orders', configServer: false }],
  ...change,
});

export const scratchDatabase = (status: Partial<MongoDBStatus> = {}): NonNullable<DrillInput['scratch']> => ({
  uid: 'scratch',
  createdAt: 0,
  deleting: false,
  spec: {} as MongoDBSpec,
  status: { members: [{ name: 'm', role: 'replica', hostName: 'db1', serviceId: 's' }], ...status },
});

export const drillInput = (change: Partial<DrillInput> = {}): DrillInput => ({
  now: 0,
  uid: 'uid',
  createdAt: 0,
  deleting: false,
  spec: { mongodbResourceRef: { name: 'orders' }, memory: '2Gi', timeLimit: '6h' },
  status: {},
  source: null,
  scratch: null,
  restore: {},
  backups: discoveredBackups('main', '/b', {
    prefix: 'p',
    backups: [pbmBackup(0)],
    ranges: [{ start: 0, end: HOUR }],
  }),
  earlier: [],
  ahead: null,
  hosts: [{ name: 'db1', diskFreeBytes: 100 * GIB }],
  ...change,
});

/** The decisions of several stages for a spec. */
export function drillEffect(spec: unknown): unknown {
  const input = drillInput({ spec: spec as DrillInput['spec'], now: 2 * HOUR });
  const querying: DrillInput = {
    ...input,
    scratch: scratchDatabase(),
    status: { stage: 'Querying', scratch: 's' },
  };
  return [
    planDrill(input),
    planDrill({ ...input, status: { stage: 'Creating', scratch: 's' } }),
    planDrill(querying),
    withCheck(querying, { state: 'succeeded', message: '', collections: 0, documents: 1 }),
  ];
}

/** The status of a logical backup of a cluster that is encrypted at rest. */
export const ENCRYPTED_BACKUP = {
  source: {
    replicaSets: [
      { name: 'cfg', role: 'configServer' },
      { name: 's0', role: 'shardServer', shardIndex: 0 },
    ],
  },
  settings: {
    replicaSets: ['cfg', 's0'].map((name) => ({ name, options: { 'security.enableEncryption': true } })),
  },
} as never;
