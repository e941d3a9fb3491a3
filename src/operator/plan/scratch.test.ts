import { expect, test } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import type { ApiObject } from '../../api/objects.ts';
import type { MongoDB } from '../../model/index.ts';
import { mapAt } from '../../model/schema/paths.ts';
import { readCertificates } from '../controllers/references.ts';
import { describeDatabase } from './database.ts';
import type { KubeObject } from './objects.ts';
import { scratchOf } from './scratch.ts';
import { check } from './validate.ts';

const podTemplate = { metadata: { labels: { tier: 'production' } }, spec: { nodeSelector: { disk: 'ssd' } } };
const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
};

test.each([{ type: 'ReplicaSet', members: 1 }, SHARDED])(
  'the scratch $type is valid, is scheduled like its source, and shares no label, Service or backup with it',
  (shape) => {
    const source = resourceOf({
      podSpec: { podTemplate },
      statefulSet: { spec: { serviceName: 'production', template: podTemplate } },
      service: 'production',
      externalAccess: { externalDomain: 'production.example.com' },
      backup: { storage: 'production' },
    });
    const scratchSpec = {
      ...shape,
      version: '8.0',
      platform: 'kubernetes',
      dataSource: { backup: 'nightly' },
    };
    const scratch = scratchOf(
      source,
      {
        metadata: { uid: 'u' },
        spec: { memory: '1Gi' },
        status: { scratchSpec },
      } as unknown as ApiObject<'RestoreDrill'>,
      { policies: [], services: [] },
    );
    expect(check(JSON.parse(JSON.stringify(scratch))).problems).toEqual([]);
    expect(JSON.stringify(scratch)).not.toContain('production');
    expect(scratch.spec).toMatchObject({ ...shape, podSpec: { podTemplate: { spec: podTemplate.spec } } });
  },
);

const drill = {
  metadata: { uid: 'u' },
  spec: { memory: '1Gi' },
  status: {
    scratchSpec: { type: 'ReplicaSet', members: 1, version: '8.0', dataSource: { backup: 'nightly' } },
  },
} as unknown as ApiObject<'RestoreDrill'>;
const withSpec = (spec: object) => ({ spec }) as KubeObject;

test('the scratch pods have the labels that NetworkPolicies read, unless a Service would select them', () => {
  const labels = { tier: 'db', zone: 'pci', team: 'shop', public: 'yes', cost: '7' };
  const template = { metadata: { labels } };
  const source = resourceOf({ podSpec: { podTemplate: template }, statefulSet: { spec: { template } } });
  const policies = [
    { podSelector: { matchLabels: { tier: 'db', public: 'yes' } } },
    { podSelector: { matchExpressions: [{ key: 'zone', operator: 'Exists' }] } },
    { podSelector: {}, ingress: [{ from: [{ podSelector: { matchLabels: { team: 'shop' } } }] }] },
  ].map(withSpec);
  const services = [{ selector: { public: 'yes' } }, { selector: { tier: 'db', app: 'db-svc' } }, {}].map(
    withSpec,
  );
  const { spec } = scratchOf(source, drill, { policies, services });
  for (const path of [
    ['podSpec', 'podTemplate'],
    ['statefulSet', 'spec', 'template'],
  ])
    expect(mapAt(spec, ...path, 'metadata', 'labels')).toEqual({ tier: 'db', zone: 'pci', team: 'shop' });
});

test('the scratch database needs TLS and client certificates, which the control plane issues', async () => {
  const scratch = scratchOf(resourceOf({}), drill, { policies: [], services: [] });
  const resource = JSON.parse(JSON.stringify(scratch));
  const database = describeDatabase(resource, (check(resource).object as MongoDB).spec, 'cluster.local');
  expect(database.model.security).toMatchObject({
    tls: { mode: 'requireTLS' },
    authentication: { requireClientTLSAuthentication: true },
  });
  expect(await readCertificates({} as never, database)).toBeUndefined();
});
