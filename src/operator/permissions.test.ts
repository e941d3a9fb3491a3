import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { type Kind, RESOURCES } from './plan/objects.ts';

test('the chart grants the verb of each request that names its kind', () => {
  const source = globSync('src/operator/**/*.ts')
    .filter((file) => !file.endsWith('.test.ts'))
    .map((file) => readFileSync(file, 'utf8'))
    .join('');
  const needed = [...source.matchAll(/client\.(get|list|delete|patch)\('(\w+)'/g)].map(
    ([, verb, kind]) => `${verb} ${RESOURCES[kind as Kind][1]}`,
  );
  const rules = readFileSync('packaging/helm/belay/templates/rbac.yaml', 'utf8');
  const granted = [...rules.matchAll(/resources: \[(.*?)\].*verbs: \[(.*?)\]/g)].flatMap(
    ([, resources, verbs]) =>
      resources!.split(', ').flatMap((resource) => verbs!.split(', ').map((verb) => `${verb} ${resource}`)),
  );
  expect(needed).toContain('get nodes');
  expect(needed.filter((request) => !granted.includes(request))).toEqual([]);
});
