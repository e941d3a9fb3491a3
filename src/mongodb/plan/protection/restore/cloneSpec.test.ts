import { expect, test } from 'vitest';
import { admitted } from '../../../../../test/support/effects/rig.ts';
import { ENCRYPTED_BACKUP } from '../../../../../test/support/plan/drills.ts';
import { encryptionProblems, specForBackup } from './cloneSpec.ts';

const replicaSets = [
  { name: 'cfg', role: 'configServer' },
  { name: 's0', role: 'shardServer', shardIndex: 0 },
] as const;
const source = { uid: 'u', name: 'orders', type: 'ShardedCluster', replicaSets, hosts: [] } as const;
const backup = { type: 'logical', status: { source, featureCompatibilityVersion: '8.0' } };
const sizes = (mongodsPerShardCount: number, configServerCount: number, mongosCount: number) => ({
  mongodsPerShardCount,
  configServerCount,
  mongosCount,
});

test.each([
  [sizes(1, 1, 1), undefined, sizes(1, 1, 1)],
  [sizes(5, 3, 1), undefined, sizes(3, 3, 1)],
  [undefined, undefined, sizes(3, 3, 2)],
  [sizes(1, 1, 1), 3, sizes(3, 3, 2)],
])('the clone of a sharded cluster %j with --members %s has %j', (sourceSpec, members, expected) => {
  expect(admitted('MongoDB', 'copy', specForBackup(backup, members, sourceSpec, {}))).toMatchObject(expected);
});

test.each([
  ['8.0.23', { featureFlagNew: true, maxBSONDepth: 250 }],
  ['8.3.7', { maxBSONDepth: 250 }],
])('the clone of a backup of 8.0 from a source on %s has the parameters %j', (version, expected) => {
  const additionalMongodConfig = {
    setParameter: { featureFlagNew: true, maxBSONDepth: 250, notablescan: true },
  };
  const parts = (part: object) => ({
    ...part,
    mongos: part,
    shardOverrides: [{ shardIndexes: [0], ...part }],
  });
  const clone = specForBackup(backup, 1, { version, ...parts({ additionalMongodConfig }) }, {});
  expect(clone).toEqual({ ...clone, ...parts({ additionalMongodConfig: { setParameter: expected } }) });
});

test('without its source, a clone gets the recorded parameters that no command can have set', () => {
  const options = { 'setParameter.maxBSONDepth': 250, 'setParameter.ttlMonitorEnabled': false };
  const status = {
    mongodbVersion: '8.0.23',
    source: { ...source, type: 'ReplicaSet', replicaSets: SET },
    settings: { replicaSets: [{ name: 'orders', options, members: [] }] },
  };
  const clone = specForBackup({ type: 'snapshot', status: status as never }, 1, undefined, {});
  expect(clone['additionalMongodConfig']).toEqual({ setParameter: { maxBSONDepth: 250 } });
});

const encrypted = (key: object) => ({
  additionalMongodConfig: { security: { enableEncryption: true, ...key } },
});
const [KEY, OTHER_KEY] = ['/key', '/other'].map((encryptionKeyFile) =>
  encrypted({ encryptionKeyFile, relaxPermChecks: true }),
);
const SET = [{ name: 'orders', role: 'replicaSet' }];

/** Of a backup that recorded encryption at rest. */
function cloneOf(type: string, sets: readonly { readonly name: string }[], sourceSpec: unknown): unknown {
  const layout = type !== 'logical' && { fileLayout: { 'security.enableEncryption': 'true' } };
  const options = { 'security.enableEncryption': true, 'storage.directoryPerDB': true };
  const status = {
    ...backup.status,
    mongodbVersion: '8.0.32-14',
    source: {
      ...source,
      ...(sets === SET && { type: 'ReplicaSet' }),
      replicaSets: sets.map((set) => ({ ...set, ...layout })),
    },
    settings: { replicaSets: sets.map(({ name }) => ({ name, options, members: [] })) },
  };
  return admitted('MongoDB', 'copy', specForBackup({ type, status: status as never }, 3, sourceSpec, {}));
}

test.each(['logical', 'snapshot', 'physical'])(
  'the clone of an encrypted %s backup is encrypted or refused',
  (type) => {
    expect(cloneOf(type, SET, KEY)).toMatchObject({ ...KEY });
    const parts = { configSrv: KEY, shardOverrides: [{ shardIndexes: [0], ...OTHER_KEY }] };
    expect(cloneOf(type, replicaSets, { shard: KEY, ...parts })).toMatchObject(parts);
    for (const sets of [SET, replicaSets])
      expect(() => cloneOf(type, sets, undefined)).toThrow('needs a key');
  },
);

test("the clone of a logical backup does not write to the source's secret in Vault", () => {
  expect(() => cloneOf('logical', SET, encrypted({ vault: { secret: 'secret/data/orders' } }))).toThrow(
    'needs a key',
  );
});

test.each([
  [{}, 'cfg, s0'],
  [{ shard: KEY }, 'cfg'],
  [{ ...KEY, shardOverrides: [{ shardIndexes: [0], ...encrypted({ enableEncryption: false }) }] }, 's0'],
  [{ shard: KEY, configSrv: KEY }, undefined],
  [{ additionalMongodConfig: { 'security.enableEncryption': true } }, undefined],
])('a storage that requires encrypted clones refuses %j for %s', (clone, sets) => {
  const refusal = (requireEncryptedClones: boolean) =>
    encryptionProblems(
      { spec: { type: 'Filesystem', path: '/b', requireEncryptedClones } },
      ENCRYPTED_BACKUP,
      clone,
    )[0];
  expect(refusal(true)?.message.match(/data of (.*) was/)?.[1]).toBe(sets);
  expect(refusal(false)).toBeUndefined();
});
