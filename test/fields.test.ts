/**
 * Walks every spec field of every kind that users apply. Changing a field must change what its consumer receives, unless
 * the field is listed here as one that warns or is refused. test/real/changes/fields.test.ts reads values back from the servers.
 */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { z } from 'zod';
import type { BelayError } from '../src/base/error.ts';
import { acceptedKinds } from '../src/base/losses.ts';
import type { StoredObject } from '../src/engine/store.ts';
import {
  healthUntil,
  managedFleet,
  taskSpecOf,
  topologyFleet,
} from '../src/maintenance/availability/index.ts';
import {
  type BackupStorage,
  findKind,
  KINDS,
  type MaintenanceTask,
  type MongoDBSpec,
  type MongoDBStatus,
  type Topology,
} from '../src/model/index.ts';
import { acceptLossField } from '../src/model/kinds/acceptLoss.ts';
import { namedSource } from '../src/model/kinds/dataSource.ts';
import { formatPath, isMap, type Loose, valueAt } from '../src/model/schema/paths.ts';
import { fieldsOf, schemaAt, shapeOf, unwrap } from '../src/model/schema/shapes.ts';
import { UserSecrets } from '../src/mongodb/effects/changes/users/userObjects.ts';
import { databaseKeyOf } from '../src/mongodb/effects/protection/backup/catalog/objects.ts';
import { checkProtection } from '../src/mongodb/effects/protection/backup/storage/storageLocks.ts';
import {
  folderOf,
  keySecretsOf,
  passwordSecretOf,
} from '../src/mongodb/effects/protection/backup/storage/storages.ts';
import {
  cloneSpec,
  observeRestores,
  restoreRequest,
} from '../src/mongodb/effects/protection/restore/objects.ts';
import { initialState } from '../src/mongodb/plan/core/state.ts';
import { groupsOf } from '../src/mongodb/plan/core/topology.ts';
import type { State } from '../src/mongodb/plan/core/types.ts';
import { encryptionProblems } from '../src/mongodb/plan/protection/restore/cloneSpec.ts';
import { desiredFrom } from '../src/mongodb/plan/spec/desired.ts';
import { placeAll } from '../src/platforms/hosts/placement/place.ts';
import { scheduledDrill } from '../src/server/features/drills/schedule.ts';
import { admit } from '../src/server/objects/admission.ts';
import { consentOf } from '../src/server/objects/losses.ts';
import { sourceNameOf } from '../src/server/objects/restoreTarget.ts';
import { recordsSecrets } from '../src/server/objects/storageApproval.ts';
import { backupEffect } from './support/plan/backups.ts';
import { drillEffect, ENCRYPTED_BACKUP } from './support/plan/drills.ts';
import { rehearsalEffect } from './support/plan/rehearsals.ts';
import { type ApiRig, host, makeApi } from './support/server/rig.ts';

type Path = readonly (string | number)[];
type Schema = z.core.$ZodType;

interface Subject {
  readonly title: string;
  readonly kind: string;
  readonly spec: Loose;
  /** What the code that acts on the object derives from it. */
  effect(object: StoredObject): unknown;
  readonly warns?: readonly string[];
  /** A path stands for all fields below it. */
  readonly refused?: readonly string[];
  /** Other base specs, for fields that exclude a field of `spec`. */
  readonly variants?: readonly Loose[];
}

/** Values for fields with a syntax of their own, by field name. */
const SAMPLES: Loose = {
  additionalMongodConfig: { 'net.maxIncomingConnections': 500 },
  acknowledgedAdvisories: ['CVE-2025-14847'],
  asOf: '2020-01-01T00:00:00Z',
  autoReplaceAfter: '30m',
  evictAfter: '5m',
  cpu: '2',
  shutdownTimeout: '20s',
  indexBuildTimeout: '20s',
  maxReplicationLag: '20s',
  diskTimeout: '2m',
  patchDelay: '20s',
  patchObservation: '20s',
  patchTimeout: '20s',
  patchTrial: '20s',
  provisioningRetryDelay: '20s',
  provisioningRetryMaxDelay: '20s',
  commandRetryDelay: '20s',
  commandRetryMaxDelay: '20s',
  pendingInterval: '20s',
  convergedInterval: '20s',
  certificateRenewBefore: '60d',
  cron: '0 3 * * 1',
  duration: '3h',
  failureDomains: { rack: 'r1' },
  fallback: false,
  featureCompatibilityVersion: '7.0',
  healthMaxAge: '1h',
  maxBytesPerSecond: '50Mi',
  maxParallelShards: '100%',
  maxSize: '1Ti',
  memory: '4Gi',
  oplogSpan: '1m',
  recoveryWindow: '7d',
  archiveInterval: '1m',
  expireAfter: '1d',
  pointInTime: '2020-01-01T00:00:00Z',
  oplogPosition: '1577836800:1',
  seeds: 'db2:27017',
  defaultWriteConcern: 'majority',
  size: '500Gi',
  spread: 'none',
  start: '04:00',
  startedAt: '2020-01-01T00:00:00Z',
  timeLimit: '1h',
  votes: 0,
};

function leavesOf(schema: Schema, path: Path = []): readonly { path: Path; schema: Schema }[] {
  const bare = unwrap(schema);
  if (bare instanceof z.ZodArray) return leavesOf(bare.element, [...path, 0]);
  const fields = [...fieldsOf(bare)];
  return fields.length === 0
    ? [{ path, schema: bare }]
    : fields.flatMap(([name, field]) => leavesOf(field, [...path, name]));
}

function otherValue(schema: Schema, name: string, value: unknown): unknown {
  if (name in SAMPLES) return SAMPLES[name];
  if (schema === acceptLossField.unwrap().element) return 'protection';
  if (schema instanceof z.ZodBoolean) return value !== true;
  if (schema instanceof z.ZodNumber || typeof value === 'number') return Number(value ?? 0) + 2;
  if (schema instanceof z.ZodRecord) return { other: 'value' };
  return shapeOf(name, schema).options.findLast((option) => option !== value) ?? 'other';
}

function withValue(at: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value;
  const inner = withValue(valueAt(at, [key]), rest, value);
  return typeof key === 'number'
    ? [inner, ...(Array.isArray(at) ? at.slice(1) : [])]
    : { ...(isMap(at) ? at : {}), [key]: inner };
}

const documentOf = (kind: string, spec: unknown): Loose => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name: 'db2' },
  spec,
});

function stored(kind: string, spec: unknown): StoredObject & { readonly warned: readonly string[] } {
  const found = admit(documentOf(kind, spec), null, 0);
  if (found.kind !== 'object') throw new Error(`${kind} is not stored`);
  const identity = {
    uid: 'uid',
    generation: 1,
    resourceVersion: '1',
    creationTimestamp: '',
    deletionTimestamp: null,
  };
  const metadata = { ...found.key, ...identity, labels: {}, annotations: found.annotations, finalizers: [] };
  return {
    kind,
    metadata,
    spec: found.object.spec,
    status: null,
    warned: found.warnings.map(({ path }) => path),
  };
}

function refusedPaths(kind: string, spec: unknown): readonly string[] {
  try {
    stored(kind, spec);
    return [];
  } catch (error) {
    return ((error as BelayError).problems ?? []).map(({ path }) => path);
  }
}

let api: ApiRig;
beforeAll(async () => {
  api = await makeApi(undefined, ['db1', 'db2', 'db3', 'db4']);
  await api.call('POST', '/api/v1/apply', { body: host('db1', { failureDomains: { rack: 'r1' } }) });
});
afterAll(() => api.close());

/** Per-member settings count only where the planner reads them: in the member groups. */
function databaseEffect(object: StoredObject<'MongoDB'>): unknown {
  const { metadata, spec } = object;
  const desired = desiredFrom({ metadata, spec: spec as MongoDBSpec });
  const perMember = {
    members: null,
    sharded: desired.sharded?.keptShards,
    mongodConfig: null,
    memoryBytes: null,
    cpus: null,
    volumeBytes: null,
  };
  const dataSource = namedSource(spec as MongoDBSpec);
  const restore = dataSource && restoreRequest(metadata, cloneSpec(metadata.name, dataSource), null, null);
  const status = {
    members: [{ name: 'router', role: 'router', hostName: 'db1' }],
  } as unknown as MongoDBStatus;
  const { limits } = managedFleet({ ...metadata, spec: spec as MongoDBSpec, status }, () => true);
  return {
    ...desired,
    ...perMember,
    lockLimits: limits,
    deletionProtection: spec.deletionProtection === true,
    accepted: acceptedKinds(consentOf(null, object, {})),
    watch: valueAt(spec, ['watch']),
    groups: groupsOf(desired),
    drill: scheduledDrill(object),
    restore,
  };
}

/** The commands that a check sends about the locks of a bucket with a default retention. */
async function lockCommands(object: StoredObject<'BackupStorage'>): Promise<readonly string[]> {
  const kinds: string[] = [];
  const run = async ({ kind }: { kind: string }) => {
    kinds.push(kind);
    return { ok: true, protection: { lock: { mode: 'COMPLIANCE', days: 30 } } };
  };
  await checkProtection({ storages: { run }, object, backups: [], now: 1e12 } as never);
  return kinds;
}

const snapshotOn = (storage: string): Loose => ({
  metadata: { namespace: 'default', name: storage, annotations: {}, deletionTimestamp: null },
  spec: { type: 'snapshot', mongodbResourceRef: { name: 'orders' } },
  status: {
    storage,
    state: 'Succeeded',
    continuous: true,
    prefix: 'orders',
    source: { name: 'orders', replicaSets: [] },
    restoreTo: '2019-01-01T00:00:00Z',
    restorableUntil: '2021-01-01T00:00:00Z',
    oplogPosition: storage === 'main' ? '1577836800:1' : '1546300800:1',
  },
});

/** A database with a snapshot on each of two storages. */
const TWO_STORAGES = {
  informer: {
    get: ({ kind }: { kind: string }) => (kind === 'Backup' ? snapshotOn('main') : null),
    all: () => [],
  },
  backupIndex: { backupsNaming: () => ['main', 'offsite'].map(snapshotOn) },
  archiveEnds: { current: (object: unknown) => object },
};

/** Where the members of a new replica set go. */
async function hostEffect({ spec }: StoredObject): Promise<unknown> {
  const key = { kind: 'Host', namespace: 'default', name: 'db2' };
  // Written directly, because admission refuses `lost` for a connected host.
  const { store } = api.deps;
  await ((await store.get(key)) === null ? store.create({ ...key, spec }) : store.update(key, { spec }));
  await expect.poll(() => api.control.engine.informer.get(key)?.spec).toEqual(spec);
  const object = stored('MongoDB', {
    type: 'ReplicaSet',
    members: 3,
    version: '8.0.32-14',
  }) as StoredObject as StoredObject<'MongoDB'>;
  const desired = desiredFrom(object);
  const state = initialState(desired);
  const observed = await api.deps.provider.look({ object, desired, state });
  return placeAll({ observed, desired, state, now: 0 }, state.members);
}

/** The request, and for `compat` whether admission accepts a group that is larger than maxInFlight. */
function taskEffect(object: StoredObject): unknown {
  const spec = object.spec as MaintenanceTask['spec'];
  const actions = ['a', 'b'].map((name) => ({ scope: { host: name } }));
  const oversized = { compat: spec.compat, maxInFlight: 1, groups: [{ actions }] };
  return [taskSpecOf('task', spec, 'admin'), refusedPaths('MaintenanceTask', oversized)];
}

function topologyEffect(object: StoredObject): unknown {
  const spec = object.spec as Topology['spec'];
  const health = {
    nodes: [{ id: 1, state: 'Up' }],
    disks: [],
    vdisks: [],
    observedAt: '2020-01-01T00:00:00Z',
  };
  return [
    topologyFleet('ydb', spec, null, 0),
    healthUntil(spec, { health } as unknown as Topology['status'], 0),
  ];
}

const database = (spec: Loose, warns: readonly string[] = [], refused: readonly string[] = []): Subject => ({
  title: `MongoDB ${spec['type']}`,
  kind: 'MongoDB',
  spec: {
    ...spec,
    dataSource: { backup: 'nightly' },
    ...(spec['platform'] === 'kubernetes' ? {} : { exposure: { cidrs: ['203.0.113.0/24'] } }),
    backup: {
      storage: 'main',
      drill: { cron: '0 4 * * *' },
      schedules: [{ name: 'nightly', cron: '0 2 * * *', type: 'logical' }],
    },
    dataAccess: {},
    maintenance: { windows: [{ days: ['Wed'], start: '02:00', duration: '2h' }] },
    security: {
      tls: { certsSecretPrefix: 'prod' },
      roles: [
        {
          role: 'reader',
          db: 'admin',
          privileges: [{ actions: ['find'], resource: { db: 'shop', collection: '' } }],
          roles: [{ role: 'read', db: 'shop' }],
          authenticationRestrictions: [{ clientSource: ['127.0.0.1'] }],
        },
      ],
    },
  },
  variants: [
    {
      ...spec,
      maintenance: { interruption: 'Allowed' },
      backup: {
        storage: 'main',
        recoveryWindow: '14d',
        archiveInterval: '5s',
        copies: [{ storage: 'offsite', recoveryWindow: '35d', readBackPeriod: '30d' }],
      },
    },
  ],
  effect: databaseEffect,
  warns: [
    'persistent',
    'storage.class',
    'storage.maxSize',
    'placement.spread',
    ...(spec['type'] === 'ShardedCluster' ? [] : ['maintenance.shardRemoval']),
    ...warns,
  ],
  refused: [
    // Each needs the other; see ownData.test.ts.
    'dataSource.storage',
    'dataSource.optional',
    'featureCompatibilityVersion',
    'kubernetes',
    'platform',
    'maintenance.evictAfter',
    'security.authentication.enabled',
    ...refused,
  ],
});

const task = (scope: Loose): Loose => ({ groups: [{ actions: [{ scope }] }] });

const SHARDS_ONLY = ['maintenance.maxParallelShards'];
const REPLICA_SET = database({ type: 'ReplicaSet', members: 3 }, SHARDS_ONLY);

const SUBJECTS: readonly Subject[] = [
  database({ type: 'Standalone' }, SHARDS_ONLY),
  {
    ...REPLICA_SET,
    variants: [
      ...(REPLICA_SET.variants ?? []),
      {
        type: 'ReplicaSet',
        members: 3,
        adoption: { seeds: ['db1:27017'], keyFileSecretRef: { name: 'key' } },
      },
      {
        type: 'ReplicaSet',
        members: 1,
        adoption: {
          seeds: ['db1:27017'],
          standalone: { host: 'db1', username: 'root', passwordSecretKeyRef: { name: 'root' } },
        },
      },
      { type: 'ReplicaSet', members: 3, watch: { secretRef: { name: 'uri' }, hosts: {} } },
    ],
  },
  database(
    {
      type: 'ShardedCluster',
      shardCount: 2,
      mongodsPerShardCount: 3,
      configServerCount: 3,
      mongosCount: 2,
      shardOverrides: [{ shardIndexes: [1], members: 5 }],
    },
    ['shard.storage.class', 'configSrv.storage.class', 'shardOverrides[0].storage.class'],
    ['additionalMongodConfig'],
  ),
  {
    title: 'MongoDBUser',
    kind: 'MongoDBUser',
    spec: {
      username: 'app',
      mongodbResourceRef: { name: 'orders' },
      passwordSecretKeyRef: { name: 'app' },
      roles: [{ name: 'read', db: 'shop' }],
    },
    effect: async (user: StoredObject<'MongoDBUser'>) => [
      databaseKeyOf(user),
      await new UserSecrets(api.control.secrets).desired(user, true),
    ],
  },
  {
    title: 'BackupStorage',
    kind: 'BackupStorage',
    spec: {
      type: 'S3',
      bucket: 'backups',
      credentialsSecretRef: { name: 'keys' },
      serverSideEncryption: { algorithm: 'aws:kms' },
      encryption: { passwordSecretKeyRef: { name: 'password' }, recordSecrets: true },
      requireEncryptedClones: true,
    },
    variants: [
      { type: 'Filesystem', path: '/mnt/backups' },
      ...[
        { type: 'Azure', account: 'shop', container: 'backups' },
        {
          type: 'SFTP',
          host: 'backups.test',
          port: 22,
          maxConnections: 3,
          user: 'belay',
          path: '/backups',
          hostKeys: [`ssh-ed25519 ${'A'.repeat(68)}`],
        },
      ].map((spec) => ({
        ...spec,
        credentialsSecretRef: { name: 'keys', key: 'key' },
        encryption: { passwordSecretKeyRef: { name: 'password' } },
      })),
    ],
    effect: async (storage: StoredObject<'BackupStorage'>) => [
      await lockCommands(storage),
      folderOf(
        { prefix: '', path: '/', ...(storage.spec as object) } as unknown as BackupStorage['spec'],
        'db',
      ),
      keySecretsOf(storage),
      passwordSecretOf(storage),
      recordsSecrets(storage.spec),
      encryptionProblems(storage, ENCRYPTED_BACKUP, {}),
    ],
  },
  {
    title: 'Backup',
    kind: 'Backup',
    spec: { mongodbResourceRef: { name: 'orders' } },
    effect: (backup: StoredObject<'Backup'>) => [databaseKeyOf(backup), backupEffect(backup.spec)],
    refused: ['mongodbResourceRef.namespace'],
  },
  {
    title: 'Restore',
    kind: 'Restore',
    spec: { mongodbResourceRef: { name: 'orders' }, backup: 'nightly' },
    effect: async (restore: StoredObject<'Restore'>) => [
      acceptedKinds(consentOf(null, restore, {})),
      sourceNameOf(restore.spec),
      databaseKeyOf(restore),
      observeRestores(TWO_STORAGES as never, restore, {} as State, [restore]),
    ],
  },
  {
    title: 'RestoreDrill',
    kind: 'RestoreDrill',
    spec: { mongodbResourceRef: { name: 'orders' }, query: { collection: 'shop.orders' } },
    effect: ({ spec }) => drillEffect(spec),
  },
  {
    title: 'Rehearsal',
    kind: 'Rehearsal',
    spec: { mongodbResourceRef: { name: 'orders' }, version: '8.3', raiseFCV: true },
    variants: [
      {
        mongodbResourceRef: { name: 'orders' },
        indexes: [{ action: 'Create', collection: 'shop.orders', name: 'a', key: '{"a": 1}', options: '{}' }],
      },
    ],
    effect: (object) => [databaseKeyOf(object as StoredObject<'Rehearsal'>), rehearsalEffect(object.spec)],
  },
  { title: 'Host', kind: 'Host', spec: {}, effect: hostEffect },
  {
    title: 'MaintenanceTask',
    kind: 'MaintenanceTask',
    spec: task({ disk: { node: '1', id: 1 } }),
    variants: [
      task({ disk: { host: 'db1', path: '/dev/sda' } }),
      task({ host: 'db1', address: 'db1.example.com' }),
    ],
    effect: taskEffect,
  },
  {
    title: 'Topology',
    kind: 'Topology',
    spec: {
      nodes: [
        { id: 1, host: 'ydb1', state: 'Up', disks: [{ id: 1 }] },
        { id: 2, host: 'ydb2', tenant: '/db' },
      ],
      storageGroups: [{ id: 1, erasure: 'none', vdisks: [{ node: 1, disk: 1 }] }],
      stateStorage: { nToSelect: 1, rings: [[1], [2]], disabledRings: [1] },
    },
    effect: topologyEffect,
    warns: ['storageGroups[0].vdisks[0].domain'],
    refused: ['type'],
  },
];

const isBelow = (path: string, parent: string): boolean => path === parent || path.startsWith(`${parent}.`);

describe.each(SUBJECTS)(
  'CFG-02 $title',
  ({ kind, spec, effect, warns = [], refused = [], variants = [] }) => {
    const info = findKind(kind);
    const whole = (info?.inputSchema?.(documentOf(kind, spec)) ?? info?.schema) as Schema;
    for (const { path, schema } of leavesOf(schemaAt(whole, ['spec']) as Schema)) {
      const name = formatPath(path);
      const refusal = refused.find((parent) => isBelow(name, parent));
      const changed = (base: StoredObject): unknown =>
        withValue(base.spec, path, otherValue(schema, String(path.at(-1)), valueAt(base.spec, path)));
      if (refusal !== undefined) {
        test(`${name} is refused`, () => {
          expect(refusedPaths(kind, changed(stored(kind, spec)))).toContain(`spec.${refusal}`);
        });
      } else if (warns.includes(name)) {
        test(`${name} warns`, () => {
          const base = stored(kind, spec);
          expect(base.warned).not.toContain(`spec.${name}`);
          expect(stored(kind, changed(base)).warned).toContain(`spec.${name}`);
        });
      } else {
        test(`${name} takes effect`, async () => {
          const base = stored(kind, variants.find((variant) => valueAt(variant, path) !== undefined) ?? spec);
          expect(await effect({ ...base, spec: changed(base) })).not.toEqual(await effect(base));
        });
      }
    }
    test('an unchanged spec has an unchanged effect', async () => {
      expect(await effect(stored(kind, spec))).toEqual(await effect(stored(kind, spec)));
    });
  },
);

test('every other kind is refused as a whole', () => {
  for (const { kind } of KINDS.filter((info) => !SUBJECTS.some((subject) => subject.kind === info.kind)))
    expect(refusedPaths(kind, {}), kind).toContain('kind');
});

test('a disk that is named in both ways warns about the unused fields', () => {
  const { warned } = stored(
    'MaintenanceTask',
    task({ disk: { node: '1', id: 1, host: 'db1', path: '/dev/sda' } }),
  );
  expect(warned).toEqual(['node', 'id'].map((field) => `spec.groups[0].actions[0].scope.disk.${field}`));
});
