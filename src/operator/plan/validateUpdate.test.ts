import { expect, test } from 'vitest';
import type { MongoDB } from '../../model/index.ts';
import { describeDatabase } from './database.ts';
import type { KubeObject } from './objects.ts';
import { check } from './validate.ts';
import { updateProblems } from './validateUpdate.ts';

const SPEC = {
  type: 'Standalone',
  version: '8.0.23',
  opsManager: { configMapRef: { name: 'p' } },
  credentials: 'k',
};
const resourceOf = (more: object): KubeObject => ({
  apiVersion: 'mongodb.com/v1',
  kind: 'MongoDB',
  metadata: { name: 'a', namespace: 'a', uid: 'u', resourceVersion: '1', creationTimestamp: '' },
  spec: { ...SPEC, ...more },
});

test.each([
  ['kubernetes', 'backup', { mode: 'enabled' }],
  ['opsManager', 'backup', { mode: 'enabled' }],
  ['opsManager', 'dataSource', { backup: 'nightly' }],
] as const)(
  'with %s, an idle %s is refused when it is added, and stops no running database',
  (server, field, value) => {
    const resource = resourceOf({ [field]: value });
    const { object, problems } = check(resource, undefined, server);
    expect(problems).toEqual([]);
    const database = describeDatabase(resource, (object as MongoDB).spec, 'cluster.local');
    const refused = (previous: KubeObject | undefined, hasData: boolean) =>
      updateProblems(database, previous, { server, hasData }).map(({ path }) => path);
    expect([refused(undefined, false), refused(resourceOf({}), true)]).toEqual([
      [`spec.${field}`],
      [`spec.${field}`],
    ]);
    expect([refused(resource, true), refused(undefined, true)]).toEqual([[], []]);
  },
);
