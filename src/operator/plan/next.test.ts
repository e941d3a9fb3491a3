import { describe, expect, test } from 'vitest';
import { database, object, resourceOf, SHARDED } from '../../../test/support/operator.ts';
import { type Loose, listAt, mapAt } from '../../model/schema/paths.ts';
import { ownershipConflict, specHash, stamped } from './apply.ts';
import { automationConfigOf, type ConfigInputs, hostnamesOf, otherDeployment } from './automationConfig.ts';
import type { Database } from './database.ts';
import { contains, merge } from './merge.ts';
import { nextConfig, type Observed, planWorkloads } from './next.ts';
import { type KubeObject, type Manifest, ownedBy, range, STATEFULSET_LABEL } from './objects.ts';
import { servicesOf } from './services.ts';
import { CONTAINER, statefulSetOf } from './statefulSet.ts';
import { pending, statusOf } from './status.ts';
import { changeProblems, changeWarnings } from './volumes.ts';

const DEFAULTS = { image: 'belay:1', imagePullSecrets: [], template: {} };
const agent = (isBelay: boolean) => ({
  isBelay,
  projectId: 'p',
  baseUrl: 'https://belay.test',
  caConfigMap: 'ca',
});
const inputs = (isBelay: boolean): ConfigInputs => ({
  isBelay,
  certificates: undefined,
  roles: [],
  backup: undefined,
  generated: { password: 'p', key: 'k' },
});
const stored = (manifest: Manifest): KubeObject =>
  object(manifest.kind, manifest.metadata.name, stamped(manifest), {
    status: { observedGeneration: 1, updateRevision: 'new' },
  });
const pod = (set: string, ordinal: number, revision = 'new', running = true): KubeObject =>
  object('Pod', `${set}-${ordinal}`, {
    metadata: { labels: { [STATEFULSET_LABEL]: set, 'controller-revision-hash': revision } },
    status: {
      conditions: [{ type: 'Ready', status: running ? 'True' : 'False' }],
      containerStatuses: [
        {
          name: CONTAINER,
          state: running ? { running: {} } : { waiting: { reason: 'ErrImagePull', message: 'no image' } },
        },
      ],
    },
  });

/** What is observed once the database is running. */
function settled(db: Database, isBelay = true): Observed {
  const config = automationConfigOf(db, inputs(isBelay), {});
  return {
    config,
    goal: {
      goalVersion: 2,
      processes: hostnamesOf(config).map((hostname) => ({ hostname, lastGoalVersionAchieved: 2 })),
      belay: isBelay ? { databaseReady: true, warnings: [], users: [] } : undefined,
    },
    agents: isBelay ? 'any' : hostnamesOf(config),
    statefulSets: db.groups.map((group) => stored(statefulSetOf(db, group, DEFAULTS, agent(isBelay)))),
    services: servicesOf(db).map(stored),
    pods: db.groups.flatMap(({ name, size }) => range(size).map((ordinal) => pod(name, ordinal))),
    claims: [],
    terminating: [],
    accepted: new Map(),
    now: 0,
  };
}

const plan = (db: Database, observed: Observed) =>
  planWorkloads(db, DEFAULTS, agent(observed.agents === 'any'), observed);
const steps = (db: Database, observed: Observed): readonly string[] =>
  plan(db, observed).actions.map(({ type, object }) =>
    `${type} ${object.metadata.name} ${object.spec?.['replicas'] ?? ''}`.trim(),
  );
const CLAIM = 'spec.statefulSet.spec.volumeClaimTemplates[0]';
const claimTemplate = (fields: Loose): Loose => ({
  statefulSet: { spec: { volumeClaimTemplates: [merge({ metadata: { name: 'data' } }, fields)] } },
});
const volume = (storage: string): Loose => ({ persistence: { single: { storage } } });

test.each([
  ['old old old new repelled', 3, 'set spec.members to 3, wait'],
  ['new repelled repelled', 1, undefined],
  ['old unschedulable unschedulable', 1, undefined],
  ['old old repelled', 3, undefined],
])('with the pods %s after %i members, the advice is: %s', (states, members, advice) => {
  const db = database({ members: states.split(' ').length }, { members });
  const pods = states.split(' ').map((state, ordinal) => {
    const scheduled = state === 'old' || state === 'new';
    const message =
      state === 'repelled' ? "didn't satisfy existing pods anti-affinity rules" : 'Insufficient cpu';
    const condition = scheduled ? { status: 'True' } : { status: 'False', reason: 'Unschedulable', message };
    return merge(pod(db.name, ordinal, state === 'old' ? 'old' : 'new', scheduled), {
      status: { conditions: [{ type: 'PodScheduled', ...condition }] },
    });
  });
  const { blockedScaleUp } = plan(db, { ...settled(db), pods });
  expect(blockedScaleUp?.outcome.message).toEqual(advice && expect.stringContaining(advice));
});

test.each([
  [{ type: 'Standalone', members: null }, ['db-svc', 'db 1']],
  [{ service: 'front' }, ['front', 'db 3']],
  [SHARDED, ['db-cs', 'db-sh', 'db-svc', 'db-config 3', 'db-0 3', 'db-1 3', 'db-mongos 2']],
])('B1.2 B2.3 B2.6 B2.12 creates the workloads of %j once', (spec, objects) => {
  const db = database(spec);
  expect(steps(db, { ...settled(db), statefulSets: [], services: [], pods: [] })).toEqual(
    objects.map((name) => `apply ${name}`),
  );
  for (const isBelay of [true, false]) {
    expect(plan(db, settled(db, isBelay))).toMatchObject({
      actions: [],
      rollout: { restarts: [], awaited: [] },
      outcome: { phase: 'Running' },
    });
    expect(nextConfig(db, inputs(isBelay), settled(db, isBelay))).toBeUndefined();
  }
});

describe('scaling', () => {
  const [three, five] = [database(), database({ members: 5 })];

  test('B2.5 keeps a pod until its member has left the replica set', () => {
    const published = { ...settled(five), config: settled(three).config };
    expect(steps(three, published)).toEqual([]);
    expect(steps(three, { ...published, statefulSets: [] })).toEqual(['apply db 5']);
    expect(steps(three, { ...published, goal: settled(three).goal })).toEqual(['apply db 3']);
  });

  test('B2.5 gives Ops Manager one new member, after its agent has registered', () => {
    const before = settled(three, false);
    expect(nextConfig(five, inputs(false), before)).toBeUndefined();
    expect(steps(five, before)).toEqual(['apply db 4']);
    const registered = { ...before, agents: settled(five, false).agents };
    const config = nextConfig(five, inputs(false), registered) ?? {};
    expect(hostnamesOf(config)).toHaveLength(4);
    expect(nextConfig(five, inputs(false), { ...registered, config })).toBeUndefined();
    expect(hostnamesOf(nextConfig(three, inputs(false), { ...registered, config }) ?? {})).toHaveLength(3);
  });

  test('B2.5 removes one member from Ops Manager before its pod', () => {
    const before = settled(five, false);
    const config = nextConfig(three, inputs(false), before) ?? {};
    expect(hostnamesOf(config)).toHaveLength(4);
    expect(
      steps(three, {
        ...before,
        config,
        goal: { goalVersion: 3, processes: before.goal.processes.slice(0, 4) },
      }),
    ).toEqual([]);
  });
});

describe('outdated pods', () => {
  const db = database();

  test('B2.7 STK-07 a running pod needs a grant, and a stopped one is replaced at once', () => {
    const observed = {
      ...settled(db),
      pods: [pod('db', 0, 'old'), pod('db', 1), pod('db', 2, 'old', false)],
    };
    expect(steps(db, observed)).toEqual(['delete db-2']);
    expect(plan(db, observed).rollout.restarts.map(({ hostname }) => hostname)).toEqual([
      'db-0.db-svc.shop.svc.cluster.local',
    ]);
  });

  test('S2 no pod is replaced while a deleted one is still serving', () => {
    const deleted = merge(pod('db', 0, 'old'), { metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } });
    const pods = [deleted, pod('db', 1, 'old'), pod('db', 2, 'old')];
    expect(plan(db, { ...settled(db), pods })).toMatchObject({
      rollout: { restarts: [] },
      outcome: { phase: 'Pending' },
    });
  });

  test('a template that does not start spreads no further, and the status says why', () => {
    const pods = [pod('db', 0, 'new', false), pod('db', 1, 'old', false), pod('db', 2, 'old')];
    expect(plan(db, { ...settled(db), pods })).toMatchObject({
      actions: [],
      outcome: { message: 'StatefulSet not ready: Pod db-0: no image' },
    });
  });
});

test('B2.8 a blocked database is Failed, unless it only waits for its pods', () => {
  const db = database();
  const phases = ['InvalidCertificate', 'QuorumLost'].map((reason) => {
    const belay = { databaseReady: false, blocked: true, reason, warnings: [], users: [] };
    return plan(db, { ...settled(db), pods: [pod('db', 0)], goal: { ...settled(db).goal, belay } }).outcome
      .phase;
  });
  expect(phases).toEqual(['Failed', 'Pending']);
});

test('under spec.storage.maxSize, the claims of a replica set grow together, and the StatefulSet stays', () => {
  const db = database({ storage: { size: '10Gi', maxSize: '20Gi' } });
  const expansions = (sizes: readonly string[], nearlyFullGib?: number): readonly string[] => {
    const observed = settled(db);
    const memberStates = [{ name: 'db-0', nearlyFullBytes: nearlyFullGib && nearlyFullGib * 2 ** 30 }];
    const claims = sizes.map((storage, i) =>
      object('PersistentVolumeClaim', `data-db-${i}`, {
        spec: { resources: { requests: { storage } } },
        status: { capacity: { storage } },
      }),
    );
    const goal = { ...observed.goal, belay: { ...observed.goal.belay!, memberStates } };
    return plan(db, { ...observed, goal, claims }).actions.map(
      (action) => `${action.object.metadata.name} ${'size' in action && action.size}`,
    );
  };
  expect(expansions(['10Gi', '10Gi'])).toEqual([]);
  expect(expansions(['10Gi', '10Gi'], 9.8)).toEqual(['data-db-0 15Gi', 'data-db-1 15Gi']);
  expect(expansions(['15Gi', '15Gi'], 9.8)).toEqual([]);
  expect(expansions(['15Gi', '10Gi'])).toEqual(['data-db-1 15Gi']);
  expect(expansions(['15Gi', '15Gi'], 14.7)).toEqual(['data-db-0 20Gi', 'data-db-1 20Gi']);
  expect(expansions(['20Gi', '20Gi'], 19.6)).toEqual([]);
});

describe('automatic growth of a claim', () => {
  const db = database({ storage: { size: '5Gi', maxSize: '200Gi' } });
  function planFor(request: string, member: object, conditions: object[] = []) {
    const observed = settled(db);
    const claim = object('PersistentVolumeClaim', 'data-db-0', {
      spec: { resources: { requests: { storage: request } } },
      status: { capacity: { storage: '10Gi' }, conditions },
    });
    const belay = { ...observed.goal.belay!, memberStates: [{ name: 'db-0', ...member }] };
    return plan(db, { ...observed, goal: { ...observed.goal, belay }, claims: [claim] });
  }

  test.each([
    ['starts from a capacity that the provider rounded up', { nearlyFullBytes: 9.8 * 2 ** 30 }, '15Gi'],
    ['makes room for a snapshot', { neededVolumeBytes: 150 * 2 ** 30 }, '150Gi'],
  ])('%s', (_, member, size) => {
    expect(planFor('5Gi', member)).toMatchObject({ actions: [{ size }], outcome: { phase: 'Running' } });
  });

  test('warns with the cause while it waits', () => {
    const condition = { type: 'ControllerResizeError', status: 'True', message: 'wait 6 hours' };
    expect(planFor('15Gi', {}, [condition])).toMatchObject({
      warnings: [expect.stringContaining('15Gi yet (ControllerResizeError: wait 6 hours)')],
      outcome: { phase: 'Running' },
    });
  });
});

test.each([
  [{ size: '100Gi' }, {}, ['100Gi']],
  [{ size: '10Gi' }, {}, ['10241Mi']],
  [{ size: '10Gi', maxSize: '200Gi' }, { nearlyFullBytes: 9.8 * 2 ** 30 }, ['15Gi']],
  [{ size: '100Ti' }, {}, []],
])('an infeasible request of 100Ti is lowered for %o', (storage, member, sizes) => {
  const db = database({ storage });
  const observed = settled(db);
  const claim = object('PersistentVolumeClaim', 'data-db-0', {
    spec: { resources: { requests: { storage: '100Ti' } } },
    status: {
      capacity: { storage: '10Gi' },
      allocatedResourceStatuses: { storage: 'ControllerResizeInfeasible' },
    },
  });
  const belay = { ...observed.goal.belay!, memberStates: [{ name: 'db-0', ...member }] };
  const { actions } = plan(db, { ...observed, goal: { ...observed.goal, belay }, claims: [claim] });
  expect(actions).toMatchObject(sizes.map((size) => ({ type: 'expand', size })));
});

test('B2.9 expands claims, waits for their capacity, then orphans the StatefulSet', () => {
  const large = database({ podSpec: volume('2Gi') });
  const withClaim = (request: string, capacity: string): Observed => ({
    ...settled(database({ podSpec: volume('1Gi') })),
    claims: [
      object('PersistentVolumeClaim', 'data-db-0', {
        spec: { resources: { requests: { storage: request } } },
        status: { capacity: { storage: capacity } },
      }),
    ],
  });
  expect(steps(large, withClaim('1Gi', '1Gi'))).toEqual(['expand data-db-0']);
  expect(plan(large, withClaim('2Gi', '1Gi'))).toMatchObject({
    actions: [],
    resizing: ['db'],
    outcome: { phase: 'Pending' },
  });
  expect(steps(large, withClaim('2Gi', '2048Mi'))).toEqual(['orphan db 3']);
  // If the API server refuses the rest of the change, the StatefulSet is still there.
  const changed = database({ podSpec: { ...volume('2Gi'), podTemplate: { spec: { nodeSelecter: {} } } } });
  expect(steps(changed, withClaim('2Gi', '2Gi'))).toEqual(['apply db 3']);
});

test.each([
  [{ podSpec: volume('16000M') }, []],
  [{ podSpec: volume('1G') }, ['spec.podSpec.persistence']],
  [{ storage: { class: 'fast' } }, ['spec.podSpec.persistence']],
  [claimTemplate({ metadata: { labels: { team: 'a' } } }), [`${CLAIM}.metadata.labels.team`]],
  [claimTemplate({ metadata: { annotations: { note: 'a' } } }), [`${CLAIM}.metadata.annotations.note`]],
  [claimTemplate({ spec: { accessModes: ['ReadWriteOncePod'] } }), [`${CLAIM}.spec.accessModes`]],
  [claimTemplate({ spec: { volumeMode: 'Block' } }), [`${CLAIM}.spec.volumeMode`]],
  [claimTemplate({ spec: { volumeMode: 'Filesystem', resources: { requests: { storage: '17G' } } } }), []],
  [
    { podSpec: { persistence: { single: { labelSelector: { matchLabels: { disk: 'ssd' } } } } } },
    ['spec.podSpec.persistence'],
  ],
  [{ persistent: false }, ['spec.persistent']],
  [{ service: 'other' }, ['spec.service']],
  [{ clusterDomain: 'other.local' }, ['spec.clusterDomain']],
  [{ externalAccess: { externalDomain: 'example.com' } }, ['spec.externalAccess.externalDomain']],
  [SHARDED, ['spec.type']],
])('B1.2 B2.9 the change %j is refused at %j', (spec, paths) => {
  expect(changeProblems(database(spec), settled(database()).statefulSets).map(({ path }) => path)).toEqual(
    paths,
  );
});

test('a label that is removed from a claim template stays, with a warning', () => {
  const observed = settled(database(claimTemplate({ metadata: { labels: { team: 'a' } } })));
  expect(changeProblems(database(), observed.statefulSets)).toEqual([]);
  expect(changeWarnings(database(), observed.statefulSets)).toEqual([
    'The volume claim templates of db are immutable and keep metadata.labels.team of data',
  ]);
  expect(plan(database(), observed).actions).toMatchObject([
    { object: { spec: { volumeClaimTemplates: [{ metadata: { labels: { team: 'a' } } }] } } },
  ]);
});

test('B2.12 reverts drift, but not normalised values or what admission made of its own write', () => {
  expect(
    contains(
      { cpu: '500m', memory: '512Mi', extra: 1 },
      { cpu: 0.5, memory: '0.5Gi', readOnly: false, list: [] },
    ),
  ).toBe(true);
  const db = database();
  const set = merge(settled(db).statefulSets[0]!, {
    spec: { template: { spec: { containers: [{ name: CONTAINER, image: 'mirror/belay:1' }] } } },
  });
  const observed = { ...settled(db), statefulSets: [set] };
  expect(steps(db, observed)).toEqual(['apply db 3']);
  expect(steps(db, { ...observed, accepted: new Map([[set.metadata.uid, specHash(set)]]) })).toEqual([]);
});

test('B2.8 an unchanged outcome gives an unchanged status', () => {
  const status = statusOf(resourceOf(), pending('Waiting', 'text'), {}, 0);
  expect(statusOf({ ...resourceOf(), status }, pending('Waiting', 'text'), {}, 60_000)).toEqual(status);
});

test('merges pod templates by container name and protects the selector and update strategy', () => {
  const containers = [
    { name: 'sidecar', image: 'other' },
    { name: CONTAINER, readinessProbe: { tcpSocket: { port: 1 } } },
    { name: 'mongodb-agent' },
  ];
  const db = database({
    podSpec: {
      memory: '1Gi',
      podTemplate: { metadata: { labels: { app: 'mine', [STATEFULSET_LABEL]: 'x' } }, spec: { containers } },
    },
    statefulSet: { spec: { replicas: 9, updateStrategy: { type: 'RollingUpdate' }, minReadySeconds: 5 } },
  });
  const { spec } = settled(db).statefulSets[0]!;
  expect(spec).toMatchObject({
    replicas: 3,
    minReadySeconds: 5,
    updateStrategy: { type: 'OnDelete' },
    template: {
      metadata: { labels: { app: 'mine', [STATEFULSET_LABEL]: 'db' } },
      spec: {
        containers: [{ image: 'belay:1', resources: { limits: { memory: '1Gi' } } }, { name: 'sidecar' }],
      },
    },
  });
  expect(mapAt(listAt(spec, 'template', 'spec', 'containers')[0], 'readinessProbe')).not.toHaveProperty(
    'httpGet',
  );
});

test('B2.4 gives each shard its own volume settings, and mongos none', () => {
  const db = database({
    ...SHARDED,
    shardPodSpec: volume('1G'),
    shardOverrides: [{ shardNames: ['db-1'], podSpec: volume('2G') }],
  });
  const sizes = settled(db).statefulSets.map(
    ({ spec }) => mapAt(listAt(spec, 'volumeClaimTemplates')[0], 'spec', 'resources', 'requests')['storage'],
  );
  expect(sizes).toEqual(['5G', '1G', '2G', undefined]);
});

test('exposes only the routers of a sharded cluster, and removes the Services again', () => {
  const externalService = { annotations: { dns: '{mongosProcessFQDN} {other}' }, spec: { type: 'NodePort' } };
  const observed = settled(database({ ...SHARDED, externalAccess: { externalService } }));
  expect(observed.services[3]).toMatchObject({
    metadata: { annotations: { dns: 'db-mongos-0.db-svc.shop.svc.cluster.local {other}' } },
    spec: { type: 'NodePort' },
  });
  expect(steps(database(SHARDED), observed)).toEqual([
    'delete db-mongos-0-svc-external',
    'delete db-mongos-1-svc-external',
  ]);
});

test('keeps users, foreign roles and unknown fields, and drops its own former roles', () => {
  const [foreign, former] = ['foreign', 'former'].map((role) => ({ role, db: 'admin' }));
  const kept = { unknown: 1, auth: { usersWanted: [{ user: 'app' }] } };
  const db = database(
    { memberConfig: [{ priority: '2.5' }, { hidden: true }] },
    { configuredRoles: ['former@admin'] },
  );
  expect(automationConfigOf(db, inputs(true), { ...kept, roles: [foreign!, former!] })).toMatchObject({
    ...kept,
    roles: [foreign],
    replicaSets: [{ members: [{ priority: 2.5 }, { priority: 0, hidden: true }, { priority: 1 }] }],
  });
});

test('B2.11 names the deployment that occupies a project', () => {
  const { config } = settled(database(SHARDED));
  expect(otherDeployment(config, resourceOf())).toBeUndefined();
  for (const metadata of [{ name: 'db-config' }, { namespace: 'other' }])
    expect(otherDeployment(config, merge(resourceOf(), { metadata }))).toBe('shop/db');
});

test('TEN-07 writes only its own objects and their orphans', () => {
  const desired = ownedBy(resourceOf(), 'StatefulSet', 'db-0');
  const of = (metadata: Loose): KubeObject =>
    stored(ownedBy(merge(resourceOf(), { metadata }), 'StatefulSet', 'db-0'));
  const candidates = [
    of({}),
    merge(of({}), { metadata: { ownerReferences: null } }),
    of({ uid: 'earlier' }),
    of({ name: 'db-0' }),
    object('StatefulSet', 'db-0'),
  ];
  expect(candidates.map((set) => ownershipConflict(set, desired)?.reason)).toEqual([
    undefined,
    undefined,
    'Terminating',
    'NameConflict',
    'NameConflict',
  ]);
});

test('pods that a restored control plane still lists return only to restore a majority', () => {
  const [db, before] = [database({ members: 3 }), settled(database({ members: 5 }))];
  const goal = (reason: string) => ({ ...before.goal, belay: { ...before.goal.belay!, reason } });
  expect(steps(db, { ...settled(db), goal: goal('') })).toEqual([]);
  expect(steps(db, { ...settled(db), goal: goal('QuorumLost') })).toEqual([`apply ${db.name} 5`]);
});

describe('the tolerations of a silent node restart no pod', () => {
  const db = database({ members: 1 });
  const tolerating = settled(db);
  const { tolerations, ...without } = mapAt(tolerating.statefulSets[0]?.spec, 'template', 'spec');
  const manifest = statefulSetOf(db, db.groups[0]!, DEFAULTS, agent(true));
  const template = { ...mapAt(manifest.spec, 'template'), spec: without };
  const released = {
    ...tolerating,
    statefulSets: [stored({ ...manifest, spec: { ...manifest.spec, template } })],
  };
  const applied = (observed: Observed, image = DEFAULTS.image) =>
    planWorkloads(db, { ...DEFAULTS, image }, agent(true), observed).actions.map(
      ({ object }) => mapAt(object.spec, 'template', 'spec')['tolerations'],
    );

  test('pods keep their template for as long as they keep their image', () => {
    expect(tolerations).toHaveLength(2);
    expect([applied(released), applied(tolerating)]).toEqual([[], []]);
  });

  test('pods get them with another image', () =>
    expect([applied(released, 'belay:2'), applied(tolerating, 'belay:2')]).toEqual([
      [tolerations],
      [tolerations],
    ]));

  test.each([[undefined], [tolerations]])(
    'a recreated StatefulSet has those of its pods: %j',
    (tolerations) => {
      const pods = tolerating.pods.map((pod) => merge<KubeObject>(pod, { spec: { tolerations } }));
      expect(applied({ ...tolerating, statefulSets: [], pods })).toEqual([tolerations]);
    },
  );
});
