import { expect, test, vi } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import { goalSchema } from '../plan/automationConfig.ts';
import * as next from '../plan/next.ts';
import { failed, Halt, pending } from '../plan/status.ts';
import * as connection from './connect.ts';
import { withDiagnosis } from './diagnosis.ts';
import { reconcileMongoDB } from './mongodb.ts';
import type { Context } from './reader.ts';
import { Scope } from './scope.ts';

async function statusWith(remedies: unknown) {
  const goal = goalSchema.parse({ goalVersion: 1, processes: [], belay: { databaseReady: false, remedies } });
  const project = {
    id: 'p',
    isBelay: true,
    read: async () => ({ config: {} }),
    goal: async () => goal,
    issueAgentKey: async () => {},
  };
  vi.spyOn(connection, 'connect').mockResolvedValue({ project } as never);
  vi.spyOn(next, 'nextConfig').mockReturnValue(undefined as never);
  vi.spyOn(next, 'planWorkloads').mockReturnValue({
    actions: [],
    rollout: { restarts: [], awaited: [] },
    notReady: [],
    resizing: [],
    warnings: [],
    holds: [],
    outcome: pending('StatefulSetNotReady', 'not ready'),
  } as never);
  const pods: Context['pods'] = { image: 'belay', imagePullSecrets: [], template: {} };
  const scope = new Scope(
    {
      clusterDomain: 'cluster.local',
      pods,
    } as Context,
    resourceOf(),
    () => {},
  );
  Object.assign(scope, { related: () => [], get: () => undefined, setFinalizer: async () => {} });
  await reconcileMongoDB(scope);
  return scope.status;
}

test('the status of a database that is not ready has the remedies of the control plane', async () => {
  const remedies = [{ reason: 'VolumeLost', action: 'ResyncMember', description: 'copy the data again' }];
  expect(await statusWith(remedies)).toMatchObject({ remedies });
});

test.each([undefined, null])('remedies that are %s are removed from the status', async (none) =>
  expect(Object.entries(await statusWith(none))).toContainEqual(['remedies', undefined]),
);

test.each([
  ['Down', new Halt(failed('InvalidSpec', 'spec.members'))],
  ['Unknown', new Error('connection refused')],
])('the health becomes %s when a reconcile ends with %s', async (state, error) => {
  const resource = { ...resourceOf(), status: { health: { state: 'Healthy', problems: [] } } };
  const project = { goal: async () => ({ belay: { health: { state: 'Down', problems: [] } } }) };
  const sessions = new Map([[resource.metadata.uid, { project }]]);
  const scope = new Scope({ sessions } as unknown as Context, resource, () => {});
  await expect(withDiagnosis(() => Promise.reject(error))(scope)).rejects.toBe(error);
  expect(scope.status).toMatchObject({ health: { state } });
});
