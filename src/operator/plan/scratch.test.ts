import { expect, test } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import type { ApiObject } from '../../api/objects.ts';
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
    const scratch = scratchOf(source, {
      metadata: { uid: 'u' },
      spec: { memory: '1Gi' },
      status: { scratchSpec },
    } as unknown as ApiObject<'RestoreDrill'>);
    expect(check(JSON.parse(JSON.stringify(scratch))).problems).toEqual([]);
    expect(JSON.stringify(scratch)).not.toContain('production');
    expect(scratch.spec).toMatchObject({ ...shape, podSpec: { podTemplate: { spec: podTemplate.spec } } });
  },
);
