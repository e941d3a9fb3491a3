import { expect, test } from 'vitest';
import type { MongoDB } from '../../model/index.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { adoptionStatus, compared } from './adoption.ts';
import { automationConfigOf, otherDeployment } from './automationConfig.ts';
import { describeDatabase } from './database.ts';
import { merge } from './merge.ts';
import type { KubeObject } from './objects.ts';
import { check } from './validate.ts';
import { updateProblems } from './validateUpdate.ts';

const SPEC = {
  type: 'ReplicaSet',
  members: 5,
  version: '8.0.23',
  replicaSetName: 'rs0',
  adoption: { seeds: ['old-0.old:27017'], keyFileSecretRef: { name: 'old', key: 'key' } },
  opsManager: { configMapRef: { name: 'project' } },
  credentials: 'key',
  security: { authentication: { enabled: true, modes: ['SCRAM'] } },
};
const LACKING = {
  memberConfig: [{}, { priority: 5 }],
  additionalMongodConfig: { storage: { directoryPerDB: true } },
  security: { authentication: { modes: ['SCRAM-SHA-256', 'MONGODB-CR'], agents: { mode: 'SCRAM-SHA-256' } } },
};
const DISCOVERED = merge<Loose>(SPEC, LACKING, {
  members: 3,
  version: '8.0',
  adoption: { seeds: ['a:1', 'b:1'], keyFileSecretRef: { name: 'orders-adopted-keyfile' } },
  credentials: 'belay-credentials',
});

const resourceOf = (change: Loose = {}, status: Loose = {}): KubeObject => ({
  apiVersion: 'mongodb.com/v1',
  kind: 'MongoDB',
  metadata: {
    name: 'orders',
    namespace: 'shop',
    uid: 'u',
    resourceVersion: '1',
    creationTimestamp: '',
    generation: 1,
  },
  spec: merge<Loose>(SPEC, change),
  status,
});
const modelOf = (resource: KubeObject): MongoDB['spec'] => (check(resource).object as MongoDB).spec;
const databaseOf = (resource: KubeObject) => describeDatabase(resource, modelOf(resource), 'cluster.local');
const comparison = (resource: KubeObject) => compared(resource, modelOf(resource), DISCOVERED, []);

test('the patch has what the resource would lose, and the finding ends when it is applied', () => {
  const adoption = comparison(resourceOf());
  expect(adoption).toMatchObject({ findings: [{ level: 'warning', code: 'SpecDiffers' }] });
  expect(adoption.specPatch).toEqual({ spec: LACKING });
  expect(adoptionStatus(resourceOf({}, { adoption }), { stage: 'Moving' })).toEqual({
    stage: 'Moving',
    ...adoption,
  });
  const patched = adoptionStatus(resourceOf(LACKING, { adoption }), { stage: 'Moving' });
  expect(patched).toEqual({ stage: 'Moving', findings: [], discovered: DISCOVERED });
  const reverted = adoptionStatus(resourceOf({}, { adoption: patched }), { stage: 'Moving' });
  expect(reverted).toEqual({ stage: 'Moving', ...adoption });
});

const HIDDEN = { hidden: true, priority: 0 };

test.each([
  [
    [{}, { tags: { dc: 'a' } }, HIDDEN],
    [{}, { tags: { dc: 'a' }, priority: 5 }, HIDDEN],
  ],
  [
    [{}, HIDDEN],
    [{}, HIDDEN],
  ],
])('the patch keeps the declared modes and the members %j', (memberConfig, expected) => {
  const authentication = { modes: ['SCRAM', 'X509'], agents: { mode: 'X509' } };
  const own = { memberConfig, security: { certsSecretPrefix: 'tls', authentication } };
  const patched = resourceOf(merge<Loose>(own, comparison(resourceOf(own)).specPatch?.['spec']));
  expect(check(patched).problems).toEqual([]);
  expect(patched.spec).toMatchObject({
    memberConfig: expected,
    security: { authentication: { ...authentication, modes: ['SCRAM-SHA-256', 'X509', 'MONGODB-CR'] } },
  });
});

test('another name of the replica set blocks, because it cannot be corrected later', () => {
  expect(comparison(resourceOf({ ...LACKING, replicaSetName: null }))).toMatchObject({
    findings: [{ level: 'blocker' }],
    specPatch: { spec: { replicaSetName: 'rs0' } },
  });
});

test('the stage outlasts a control plane that reports none, and a removed spec.adoption', () => {
  const status = { adoption: { stage: 'AwaitingFinish' } };
  expect(adoptionStatus(resourceOf({}, status), undefined)).toEqual(status.adoption);
  expect(adoptionStatus(resourceOf({ adoption: null }, status), status.adoption)).toEqual(status.adoption);
  expect(adoptionStatus(resourceOf({ adoption: null }, status), { stage: 'Finished' })).toBeUndefined();
});

test('the replica set keeps its name, and the project still belongs to the resource', () => {
  const inputs = { isBelay: true, certificates: undefined, roles: [], backup: undefined };
  const generated = { password: '', key: '' };
  const config = automationConfigOf(databaseOf(resourceOf()), { ...inputs, generated }, {});
  expect(config).toMatchObject({ replicaSets: [{ _id: 'rs0' }], belay: { name: 'orders' } });
  expect(otherDeployment(config, resourceOf())).toBeUndefined();
});

test('spec.adoption can be removed only after the finish, and Ops Manager refuses it', () => {
  const refused = (stage: string): readonly string[] =>
    updateProblems(
      databaseOf(resourceOf({ adoption: null })),
      resourceOf({}, { runningGeneration: 1, adoption: { stage } }),
      { server: 'kubernetes', hasData: true },
    ).map(({ path }) => path);
  expect([refused('AwaitingFinish'), refused('Finished')]).toEqual([['spec.adoption'], []]);
  expect(check(resourceOf(), undefined, 'opsManager').problems.map(({ path }) => path)).toContain(
    'spec.adoption',
  );
});

test.each([
  ['Pending', ['spec.replicaSetName', 'spec.adoption']],
  ['Failed', []],
])(
  'while the MongoDB is %s, admission refuses %j, so that a refused change can be reverted',
  (phase, paths) => {
    const status = { phase, projectId: 'p', observedGeneration: 1, adoption: { stage: 'Moving' } };
    const changed = databaseOf(resourceOf({ adoption: null, replicaSetName: 'rs1' }));
    const problems = updateProblems(changed, resourceOf({}, status), { server: 'kubernetes', hasData: true });
    expect(problems.map(({ path }) => path)).toEqual(paths);
  },
);
