/** The Argo CD health checks in their real interpreter, on statuses that the operator's code writes. */
import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import type { Loose } from '../../../src/model/schema/paths.ts';
import { jobOutcome } from '../../../src/operator/plan/backups.ts';
import { merge } from '../../../src/operator/plan/merge.ts';
import type { Kind } from '../../../src/operator/plan/objects.ts';
import { failed, type Outcome, pending, ready, statusOf } from '../../../src/operator/plan/status.ts';
import { argoHealth } from '../../support/argocd/health.ts';
import { object } from '../../support/operator.ts';
import { ROOT } from '../../support/stack.ts';

const KINDS = globSync(`${ROOT}/packaging/helm/belay/crds/*.yaml`).map(
  (file): Kind => parse(readFileSync(file, 'utf8')).spec.names.kind,
);

function after(kind: Kind, outcome: Outcome, fields: Loose = {}): Loose {
  const resource = object(kind, 'one', { spec: {} });
  return { ...resource, status: statusOf(resource, outcome, fields, 0) };
}

async function expectHealth(cases: readonly (readonly [Loose, string, string?])[]): Promise<void> {
  expect(await argoHealth(cases.map(([resource]) => resource))).toMatchObject(
    cases.map(([, status, message]) => ({ status, ...(message && { message }) })),
  );
}

test.each(KINDS.filter((kind) => kind !== 'ClusterMongoDBRole'))(
  'a %s is Healthy only when its generation is Ready',
  (kind) =>
    expectHealth([
      [object(kind, 'one'), 'Progressing'],
      [object(kind, 'one', { status: { observedGeneration: -1 } }), 'Progressing'],
      [after(kind, pending('SecretMissing', 'no Secret')), 'Progressing', 'no Secret'],
      [after(kind, jobOutcome({ state: 'Running' })), 'Progressing'],
      [after(kind, ready('Succeeded')), 'Healthy'],
      [merge(after(kind, ready('Running')), { metadata: { generation: 2 } }), 'Progressing'],
      [merge(after(kind, ready('Running')), { metadata: { deletionTimestamp: 'now' } }), 'Progressing'],
      [after(kind, failed('InvalidSpec', 'wrong')), 'Degraded', 'wrong'],
      [merge(after(kind, failed('InvalidSpec', 'wrong')), { metadata: { generation: 2 } }), 'Progressing'],
      [after(kind, { phase: 'Unsupported', reason: 'Unsupported' }), 'Degraded'],
    ]),
);

test('a ClusterMongoDBRole is Healthy', () =>
  expectHealth([[object('ClusterMongoDBRole', 'one'), 'Healthy']]));

test('a MongoDB shows faults, risks and suspension', () => {
  const health = (state: string): Loose => ({ health: { state, message: `is ${state}`, problems: [] } });
  const withProblem = (code: string): Loose => ({
    ...health('Healthy'),
    problems: [{ code, since: '', message: '' }],
  });
  const changing = pending('RollingUpdate', 'replacing a pod');
  const risk = { type: 'DataAtRisk', status: 'True', message: 'a claim is Terminating' };
  return expectHealth([
    [after('MongoDB', ready('Running'), health('Healthy')), 'Healthy'],
    [after('MongoDB', ready('Running'), health('Degraded')), 'Degraded', 'is Degraded'],
    [after('MongoDB', ready('Running'), withProblem('LastBackupFailed')), 'Degraded'],
    [after('MongoDB', ready('Running'), withProblem('WaitingForBase')), 'Healthy'],
    [after('MongoDB', changing, health('Down')), 'Degraded', 'is Down'],
    [after('MongoDB', changing, health('Degraded')), 'Progressing'],
    [after('MongoDB', changing, health('Interrupted')), 'Progressing'],
    [merge(after('MongoDB', changing), { spec: { paused: true } }), 'Suspended'],
    [after('MongoDB', pending('Suspended', 'spec.suspend is true'), health('Inactive')), 'Suspended'],
    [
      merge(after('MongoDB', ready('Running')), {
        status: { conditions: [{ type: 'Ready', status: 'True' }, risk] },
      }),
      'Degraded',
      risk.message,
    ],
  ]);
});
