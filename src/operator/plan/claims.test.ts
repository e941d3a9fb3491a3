import { expect, test } from 'vitest';
import { database, object, SHARDED } from '../../../test/support/operator.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { stamped } from './apply.ts';
import { automationConfigOf, type ConfigInputs, hostnamesOf } from './automationConfig.ts';
import { claimRisk, holdOf, RELEASE_ANNOTATION, terminatingClaims } from './claims.ts';
import type { Database } from './database.ts';
import { merge } from './merge.ts';
import { nextConfig, type Observed, planWorkloads } from './next.ts';
import { type KubeObject, type Manifest, range, STATEFULSET_LABEL } from './objects.ts';
import { servicesOf } from './services.ts';
import { CONTAINER, statefulSetOf } from './statefulSet.ts';

const DEFAULTS = { image: 'belay:1', imagePullSecrets: [], template: {} };
const agent = (isBelay: boolean) => ({
  isBelay,
  projectId: 'p',
  baseUrl: 'https://b.test',
  caConfigMap: 'ca',
});
const inputs = (isBelay: boolean) =>
  ({ isBelay, roles: [], generated: { password: 'p', key: 'k' } }) as unknown as ConfigInputs;
const DELETED = { metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } };

const stored = (manifest: Manifest): KubeObject =>
  object(manifest.kind, manifest.metadata.name, stamped(manifest), {
    status: { observedGeneration: 1, updateRevision: 'new' },
  });
const claim = (name: string, ...more: readonly Loose[]): KubeObject =>
  object('PersistentVolumeClaim', name, DELETED, { spec: { volumeName: 'pv' } }, ...more);

/** One word per pod. Its claim is deleted (D) or also released (R); it is stopped (S), unhealthy (U) or has the new template (N). */
function observe(db: Database, states: string, isBelay = true, phase = 'Ready'): Observed {
  const words = states.split(' ');
  const members = db.groups
    .flatMap(({ name: set, size }) => range(size).map((i) => ({ set, name: `${set}-${i}` })))
    .map((member, i) => ({ ...member, is: (flags: RegExp) => flags.test(words[i] ?? '') }));
  const pods = members.map(({ set, name, is }) =>
    object('Pod', name, {
      metadata: { labels: { [STATEFULSET_LABEL]: set, 'controller-revision-hash': is(/N/) ? 'new' : 'old' } },
      spec: {
        nodeName: 'n1',
        volumes: [`data-${name}`, 'backups'].map((claimName) => ({ persistentVolumeClaim: { claimName } })),
      },
      status: {
        conditions: [{ type: 'Ready', status: is(/S/) ? 'False' : 'True' }],
        containerStatuses: [{ name: CONTAINER, state: is(/S/) ? { waiting: {} } : { running: {} } }],
      },
    }),
  );
  const claims = members
    .filter(({ is }) => is(/[DR]/))
    .map(({ name, is }) =>
      claim(`data-${name}`, { metadata: { annotations: { [RELEASE_ANNOTATION]: `${is(/R/)}` } } }),
    );
  const config = automationConfigOf(db, inputs(isBelay), {});
  return {
    config,
    goal: {
      goalVersion: 2,
      processes: hostnamesOf(config).map((hostname, i) => ({
        hostname,
        lastGoalVersionAchieved: members[i]?.is(/[SU]/) ? 1 : 2,
      })),
      belay: isBelay ? { databaseReady: true, phase, warnings: [], users: [] } : undefined,
    },
    agents: isBelay ? 'any' : hostnamesOf(config),
    statefulSets: db.groups.map((group) => stored(statefulSetOf(db, group, DEFAULTS, agent(isBelay)))),
    services: servicesOf(db).map(stored),
    pods,
    claims,
    terminating: terminatingClaims(pods, claims),
    accepted: new Map(),
    now: 0,
  };
}

const plan = (db: Database, observed: Observed) =>
  planWorkloads(db, DEFAULTS, agent(observed.agents === 'any'), observed);

function replaced(db: Database, observed: Observed): string {
  const { actions, rollout, outcome } = plan(db, observed);
  const pods = [...actions.map(({ object }) => object), ...rollout.restarts.map(({ pod }) => pod)];
  return [outcome.phase, ...pods.map(({ metadata }) => metadata.name)].join(' ');
}

test.each([
  ['D', 'Failed'],
  ['DS', 'Failed'],
  ['DN', 'Running'],
  ['RN', 'Pending db-0'],
  ['RNS', 'Pending db-0'],
  ['D N N', 'Pending db-0'],
  ['DS N N', 'Pending db-0'],
  ['D NU N', 'Pending'],
  ['DS NU N', 'Pending'],
  ['D D N', 'Failed'],
  ['D RN N', 'Failed db-1'],
  ['D D -', 'Failed db-2'],
  ['D D N N N', 'Pending db-0 db-1'],
  ['D D D N N', 'Failed'],
])('the pods %s: %s', (states, expected) => {
  const db = database({ members: states.split(' ').length });
  expect(replaced(db, observe(db, states))).toBe(expected);
});

test('suspended, delayed and non-voting members do not count as copies', () => {
  expect(replaced(database(), observe(database(), 'D N N', true, 'Suspended'))).toBe('Failed');
  const idle = { votes: 0, priority: '0' };
  const oneVoter = database({ memberConfig: [{}, idle, idle] });
  expect(replaced(oneVoter, observe(oneVoter, 'D N N'))).toBe('Failed');
  const delayed = database({ memberConfig: [{}, {}, { hidden: true, secondaryDelaySecs: 3600 }] });
  expect(replaced(delayed, observe(delayed, 'D N N'))).toBe('Failed');
});

test('each replica set of a sharded cluster is judged alone', () => {
  const db = database({ ...SHARDED, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 });
  expect(replaced(db, observe(db, 'D D RN N'))).toBe('Failed db-1-0');
});

test('a claim that is not replicated holds its pods', () => {
  const observed = observe(database(), '- - -');
  const terminating = terminatingClaims(observed.pods, [claim('backups')]);
  expect(replaced(database(), { ...observed, terminating })).toBe('Failed');
  expect(claimRisk(terminating[0]!, true).remedies[0]?.command).toMatch(
    /&& kubectl delete pod db-0 db-1 db-2/,
  );
});

test("with Ops Manager, the StatefulSet's own rollout is stopped until the claim is gone", () => {
  const observed = observe(database(), 'D - -', false);
  expect(plan(database(), observed).actions).toMatchObject([
    { object: { spec: { updateStrategy: { type: 'OnDelete' } } } },
  ]);
  expect(holdOf(observed.pods[0]!, observed)?.needsUser).toBe(true);
  const statefulSets = plan(database(), observed).actions.map(({ object }) => stored(object));
  expect(plan(database(), { ...observed, statefulSets }).actions).toEqual([]);
  expect(plan(database(), { ...observed, statefulSets, terminating: [] }).actions).toMatchObject([
    { object: { spec: { updateStrategy: { type: 'RollingUpdate' } } } },
  ]);
});

test.each([
  ['DN N N', 1, true],
  ['N DN DN', 1, false],
  ['DN N N N N', 3, false],
  ['DN DN N N N', 3, true],
])('scaling %s down to %i is held: %s', (states, members, held) => {
  const observed = observe(database({ members: states.split(' ').length }), states);
  expect(nextConfig(database({ members }), inputs(true), observed) === undefined).toBe(held);
  expect(replaced(database({ members }), observed) === 'Failed').toBe(held);
});

test('a claim is not reported once its pod is being deleted, or before it is scheduled', () => {
  const { pods, claims } = observe(database({ members: 1 }), 'D');
  for (const change of [DELETED, { spec: { nodeName: null } }])
    expect(terminatingClaims([merge(pods[0]!, change)], claims)).toEqual([]);
});
