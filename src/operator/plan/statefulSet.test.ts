import { describe, expect, test } from 'vitest';
import { database, object, resourceOf, SHARDED } from '../../../test/support/operator.ts';
import { type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { hashOf } from './certificates.ts';
import type { Database } from './database.ts';
import { defaultsStatus, defaultsWarnings, keepsOldDefaults } from './defaults.ts';
import { merge } from './merge.ts';
import type { KubeObject, Manifest } from './objects.ts';
import { hasDataAtRoot, INIT_CONTAINER } from './opsManagerPod.ts';
import { CONTAINER, statefulSetOf } from './statefulSet.ts';

const DEPLOYED = { projectId: 'p' };
const setOf = (db: Database, isBelay = true, dataAtRoot = false): Manifest =>
  statefulSetOf(
    db,
    db.groups[0]!,
    { image: 'belay:1', imagePullSecrets: [], template: {} },
    { isBelay, projectId: 'p', baseUrl: 'https://belay.test', caConfigMap: 'ca' },
    dataAtRoot,
  );
const podOf = (set: Manifest): Loose => mapAt(set.spec, 'template', 'spec');
const containerOf = (set: Manifest): Loose => mapAt(listAt(podOf(set), 'containers')[0]);
const template = (spec: Loose): Loose => ({ podSpec: { podTemplate: { spec } } });
const container = (fields: Loose): Loose => template({ containers: [{ name: CONTAINER, ...fields }] });

describe('a database of Belay 0.2.0', () => {
  const custom = {
    resources: { memory: '8Gi' },
    ...template({ serviceAccountName: 'db', initContainers: [{ name: INIT_CONTAINER }] }),
  };

  // The hashes are those that 0.2.0 wrote to belay.dev/applied-hash.
  test.each([
    [{}, '380a9f98d9911a91c1eefbd6880f5c0b', '39fc33b34440f4cd4bd753b964e26d18'],
    [SHARDED, '3c953a9ee83c63ef1c31fb66fc1d6e92', 'ee6b2f70afbe1ccac756aa3ad191ffab'],
    [custom, '736014cc80bf0a5c9ffd959aeac94de6', '97fe1ae66fa382b442b123ccda4919cf'],
  ])('keeps the StatefulSet of %j', (spec, ...hashes) => {
    const db = database(spec, DEPLOYED);
    expect([true, false].map((isBelay) => hashOf(JSON.stringify(setOf(db, isBelay))))).toEqual(hashes);
  });

  test('gets the new defaults with a change other than a pause, and keeps them after a revert', () => {
    let status: Loose = DEPLOYED;
    const reconcile = (spec: Loose): boolean => {
      const resource = { ...resourceOf(spec), status };
      status = { ...status, defaults: defaultsStatus(resource) };
      expect(defaultsWarnings(resource, true)).toHaveLength(Number(keepsOldDefaults(resource)));
      return keepsOldDefaults(resource);
    };
    const specs = [{}, {}, { paused: true }, { suspend: true }, {}, { members: 5 }, {}];
    expect(specs.map(reconcile)).toEqual([true, true, true, true, true, false, false]);
  });

  test('is not confused with a new database that has been deployed', () => {
    const status = { ...DEPLOYED, defaults: defaultsStatus(resourceOf()) };
    expect(keepsOldDefaults({ ...resourceOf(), status })).toBe(false);
  });
});

test.each([
  [{}, { requests: { cpu: '100m', memory: '512Mi' } }],
  [{ podSpec: { memory: '300Mi' } }, { requests: { cpu: '100m' }, limits: { memory: '300Mi' } }],
  [container({ resources: { requests: { cpu: '0' } } }), { requests: { cpu: '0', memory: '512Mi' } }],
  [template({ resources: { limits: { cpu: '50m' } } }), { requests: { memory: '512Mi' } }],
])('requests only what %j leaves open', (spec, resources) =>
  expect(containerOf(setOf(database(spec)))['resources']).toEqual(resources),
);

test('prefers separate nodes and zones, and requires neither', () => {
  const term = (topologyKey: string) =>
    expect.objectContaining({ podAffinityTerm: expect.objectContaining({ topologyKey }) });
  expect(mapAt(podOf(setOf(database())), 'affinity', 'podAntiAffinity')).toEqual({
    preferredDuringSchedulingIgnoredDuringExecution: [
      term('kubernetes.io/hostname'),
      term('topology.kubernetes.io/zone'),
    ],
  });
});

test.each([
  [{}, ''],
  [{ serviceAccountName: 'new' }, 'new'],
  [{ serviceAccount: 'old' }, 'old'],
])('sets both service account fields for %j', (spec, name) =>
  expect(podOf(setOf(database(template(spec))))).toMatchObject({
    serviceAccountName: name,
    serviceAccount: name,
  }),
);

test.each([
  ['belay:2', 'IfNotPresent'],
  ['belay:latest', 'Always'],
  ['localhost:5000/belay', 'Always'],
  ['belay@sha256:00', 'IfNotPresent'],
])('states the pull policy that Kubernetes derives from %s', (image, policy) =>
  expect(containerOf(setOf(database(container({ image }))))['imagePullPolicy']).toBe(policy),
);

describe('with Ops Manager', () => {
  const dataMounts = (set: Manifest): Loose =>
    Object.fromEntries(
      listAt(containerOf(set), 'volumeMounts')
        .filter((mount) => textAt(mount, 'name') === 'data')
        .map((mount) => [textAt(mount, 'mountPath'), textAt(mount, 'subPath') ?? '']),
    );

  test('an init container provides the scripts, and its image can be replaced', () => {
    const db = database(template({ initContainers: [{ name: INIT_CONTAINER, image: 'mirror/init:2' }] }));
    const scripts = { name: 'database-scripts', mountPath: '/opt/scripts' };
    expect(podOf(setOf(db, false))['initContainers']).toMatchObject([
      { image: 'mirror/init:2', volumeMounts: [scripts] },
    ]);
    expect(containerOf(setOf(db, false))['volumeMounts']).toContainEqual({ ...scripts, readOnly: true });
    expect(podOf(setOf(db))['initContainers']).toEqual([]);
  });

  test('the launcher gets its variables, and the external hostname', () => {
    const env = listAt(
      containerOf(setOf(database({ externalAccess: { externalDomain: 'example.com' } }), false)),
      'env',
    );
    const names = env.map((variable) => textAt(variable, 'name') ?? '');
    expect(textAt(env[names.indexOf('AGENT_FLAGS')], 'value')).toMatch(
      /^-logFile=[^,]+,-overrideLocalHost=\$\(BELAY_HOSTNAME\),-ephemeralPortOffset=1,$/,
    );
    // Kubernetes expands only variables that come earlier.
    expect(names.indexOf('BELAY_HOSTNAME')).toBeLessThan(names.indexOf('AGENT_FLAGS'));
    expect(names.filter((name) => name.startsWith('MDB_LOG_FILE_'))).toHaveLength(7);
  });

  test('the journal is on the volume, and never in /data/journal', () => {
    expect(dataMounts(setOf(database(), false))).toMatchObject({ '/data': 'data', '/journal': 'journal' });
    expect(dataMounts(setOf(database(), false, true))).toMatchObject({ '/data': '', '/journal': '.journal' });
  });

  test('data that Belay 0.2.0 put at the root of a volume stays visible, even without the StatefulSet', () => {
    const group = database().groups[0]!;
    const atRoot = (set: Manifest): readonly boolean[] => {
      const [claim] = listAt(set.spec, 'volumeClaimTemplates');
      const created = merge(object('PersistentVolumeClaim', '', mapAt(claim)), {
        metadata: { name: 'data-db-0' },
      });
      return [hasDataAtRoot(group, set as KubeObject, []), hasDataAtRoot(group, undefined, [created])];
    };
    expect(atRoot(setOf(database({}, DEPLOYED), false))).toEqual([true, true]);
    expect(atRoot(setOf(database(), false, true))).toEqual([true, true]);
    expect(atRoot(setOf(database(), false))).toEqual([false, false]);
    expect(hasDataAtRoot(group, undefined, [])).toBe(false);
  });
});

test('pods tolerate a silent node for good, unless their template says otherwise', () => {
  const own = {
    key: 'node.kubernetes.io/not-ready',
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds: 60,
  };
  const db = database(template({ tolerations: [own] }));
  expect(podOf(setOf(db))['tolerations']).toEqual([
    own,
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute' },
  ]);
});

test('maintenance.evictAfter limits both tolerations, and its removal lifts the limit', () => {
  const limits = (spec: Loose, current?: Loose): readonly unknown[] => {
    const db = database(spec);
    const defaults = { image: 'belay', imagePullSecrets: [], template: {} };
    const agent = { isBelay: true, projectId: 'p', baseUrl: 'https://belay', caConfigMap: undefined };
    const pod = podOf(statefulSetOf(db, db.groups[0]!, defaults, agent, false, current));
    return listAt(pod, 'tolerations').map((toleration) => mapAt(toleration)['tolerationSeconds']);
  };
  const spec = { maintenance: { evictAfter: '5m' } };
  expect(limits(spec, { spec: {} })).toEqual([300, 300]);
  expect(limits({}, { spec: podOf(setOf(database(spec))) })).toEqual([undefined, undefined]);
});
