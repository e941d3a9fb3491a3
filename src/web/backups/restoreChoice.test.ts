import { expect, test } from 'vitest';
import { drillInput } from '../../../test/support/plan/drills.ts';
import { validate } from '../../model/index.ts';
import type { MongoDB } from '../api/types.ts';
import { cloneSpecOf, type Point, sourceOf } from './restoreChoice.ts';
import { answersIn } from './restoreForm.ts';

const { status } = drillInput().backups[0]!;
const latest = { position: '3600:7', time: '1970-01-01T01:00:00Z' };
const point = { name: 'base', type: 'snapshot', at: 0, status: { ...status, latest } } as Point;
const admitted = (spec: object): unknown =>
  validate({ apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'orders' }, spec }).object?.spec;
const databaseWith = (spec: object): MongoDB =>
  ({
    metadata: { namespace: 'default', name: 'orders', uid: status.source?.uid },
    spec: admitted({ type: 'ReplicaSet', members: 1, ...spec }),
  }) as MongoDB;

test('the form begins with the latest write, and leaves its target to the control plane', () => {
  const { moment } = answersIn({ search: '', hash: '' });
  expect(sourceOf(databaseWith({}), [point], moment)).toEqual({
    ok: true,
    value: { at: 3_600_000, position: '3601:0', text: expect.stringContaining('latest writes') },
  });
});

test("a clone has its source's members, volume, memory and client certificates, but no public routes", () => {
  const kept = {
    storage: { size: '1Gi' },
    resources: { memory: '1Gi' },
    security: { authentication: { requireClientTLSAuthentication: true } },
  };
  const source = databaseWith({ ...kept, exposure: { cidrs: ['203.0.113.0/24'] } });
  const clone = admitted(cloneSpecOf(source, point, { backup: 'base' }));
  expect(clone).toMatchObject({ members: 1, ...kept });
  expect(clone).not.toHaveProperty('exposure');
});
