import { expect, test } from 'vitest';
import { admitted } from '../../../../test/support/effects/rig.ts';
import { PBM_SCHEDULES } from '../../../../test/support/pbmSchedules.ts';
import type { MongoDB } from '../../../model/index.ts';
import { pbmProblems } from './versions.ts';

test('an upgrade that PBM cannot restore to a point in time names the field to turn off', async () => {
  const spec = (version: string) =>
    admitted('MongoDB', 'orders', {
      type: 'ReplicaSet',
      members: 1,
      version,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true } },
    });
  const key = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
  const current = {
    kind: 'MongoDB',
    metadata: { ...key, deletionTimestamp: null },
    spec: spec('8.0.32-14'),
    status: { conditions: [], members: [{}] },
  };
  const agents = { member: () => ({ facts: { backup: { agent: 'running', version: '2.9.1' } } }) };
  const upgraded = { kind: 'MongoDB', spec: spec('8.3.7') } as MongoDB;
  expect(await pbmProblems({ agents } as never, key, upgraded, current as never)).toMatchObject([
    { message: expect.stringContaining('or set spec.backup.pitr.enabled to false') },
  ]);
});
