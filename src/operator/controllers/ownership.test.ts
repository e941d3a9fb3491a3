import { expect, test } from 'vitest';
import { object, resourceOf } from '../../../test/support/operator.ts';
import { merge } from '../plan/merge.ts';
import type { KubeObject } from '../plan/objects.ts';
import { OPERATOR_ANNOTATION } from '../plan/ownership.ts';
import { whyPassive } from './ownership.ts';
import { type Context, Reader } from './reader.ts';

const [OWN, OTHER, EXTERNAL] = [
  'https://belay.ops.svc.cluster.local:7717',
  'https://second.ops.svc.cluster.local:7717/',
  'https://cloud.example.com',
];
const managedBy = (resource: KubeObject, operator: string): KubeObject =>
  merge(resource, { metadata: { annotations: { [OPERATOR_ANNOTATION]: operator } } });
const created = (resource: KubeObject, creationTimestamp: string): KubeObject =>
  merge(resource, { metadata: { creationTimestamp } });

function ask(resource: KubeObject, baseUrl: string, others: readonly KubeObject[] = []): Promise<unknown> {
  const related = (kind: string) => others.filter((other) => other.kind === kind);
  const cache = {
    related,
    get: (kind: string) => related(kind)[0],
    content: async () => ({ data: { baseUrl } }),
  };
  const identity = { name: 'ops/belay-operator', createdAt: Date.parse('2020-06-01T00:00:00Z') };
  return whyPassive(new Reader({ cache, election: { identity } } as unknown as Context), resource);
}

test('the annotation decides, and the other operator says how to take over', async () => {
  expect(await ask(managedBy(resourceOf(), 'ops/belay-operator'), OTHER)).toBeUndefined();
  expect(await ask(managedBy(resourceOf(), 'ops/second-operator'), OWN)).toMatch(
    /ops\/second-operator manages it.*kubectl -n shop annotate --overwrite mongodb.mongodb.com\/db belay.dev\/operator=ops\/belay-operator$/,
  );
});

test('a new MongoDB is left for a while to the release whose control plane it names', async () => {
  const fresh = created(resourceOf(), '2999-01-01T00:00:00Z');
  expect(await ask(fresh, OWN)).toBeUndefined();
  expect(await ask(fresh, EXTERNAL)).toBeUndefined();
  expect(await ask(fresh, OTHER)).toContain('control plane of operator ops/second-operator');
  expect(await ask(created(fresh, '2020-01-01T00:00:00Z'), OTHER)).toBeUndefined();
});

test('a database of Belay 0.2.0 goes to an operator that can have deployed it', async () => {
  const set = (time: string) => [created(object('StatefulSet', 'db'), time)];
  for (const baseUrl of [OWN, OTHER, EXTERNAL])
    expect(await ask(resourceOf(), baseUrl, set('2020-06-01T00:00:00Z'))).toBeUndefined();
  expect(await ask(resourceOf(), OWN, set('2020-01-01T00:00:00Z'))).toBeUndefined();
  for (const baseUrl of [OTHER, EXTERNAL])
    expect(await ask(resourceOf(), baseUrl, set('2020-01-01T00:00:00Z'))).toContain(
      'another operator deployed it',
    );
});

test.each(['MongoDBUser', 'Backup', 'Restore', 'BackupStorage'] as const)(
  'a %s follows its MongoDB, and its own annotation once that is gone',
  async (kind) => {
    const resource = managedBy(
      object(kind, 'one', { spec: { mongodbResourceRef: { name: 'db' } } }),
      'ops/second-operator',
    );
    expect(await ask(resource, OWN, [managedBy(resourceOf(), 'ops/belay-operator')])).toBeUndefined();
    expect(await ask(resource, OWN)).toContain('ops/second-operator manages it');
  },
);
