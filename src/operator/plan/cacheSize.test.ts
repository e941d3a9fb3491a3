import { expect, test } from 'vitest';
import { withCacheSize } from './cacheSize.ts';

test.each([
  [{ limits: { memory: '8Gi' }, requests: { memory: '1Gi' } }, 'limits.memory'],
  [{ limits: { cpu: 2 }, requests: { memory: '1Gi' } }, 'requests.memory'],
  [undefined, 'requests.memory'],
])('the cache of a container with resources %j follows %s', (resources, resource) => {
  const sidecar = { name: 'sidecar', resources: { limits: { memory: '64Mi' } } };
  const database = { name: 'mongodb-enterprise-database', resources, env: [{ name: 'A', value: 'a' }] };
  const memory = { name: 'BELAY_MEMORY_BYTES', valueFrom: { resourceFieldRef: { resource, divisor: '1' } } };
  expect(withCacheSize({ spec: { containers: [sidecar, database] } })).toEqual({
    spec: { containers: [sidecar, { ...database, env: [...database.env, memory] }] },
  });
});
