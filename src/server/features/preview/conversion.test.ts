import { expect, onTestFinished, test } from 'vitest';
import { PBM_SCHEDULES } from '../../../../test/support/pbmSchedules.ts';
import { makeApi, orders } from '../../../../test/support/server/rig.ts';
import { MINUTE } from '../../../base/units.ts';

const WARNING = { path: 'spec.backup', message: expect.stringContaining('set spec.backup.recoveryWindow') };

test('the plans of an upgrade to 9.0 and of its FCV warn about logical backups', async () => {
  const { call, clock, close } = await makeApi();
  onTestFinished(close);
  const apply = async (body: unknown): Promise<void> => {
    const { status, text } = await call('POST', '/api/v1/apply', { body });
    expect(status, text).toBeLessThan(300);
    await clock.advance(5 * MINUTE);
  };
  const spec = { type: 'Filesystem', path: '/backups' };
  await apply({ apiVersion: 'belay.dev/v1', kind: 'BackupStorage', metadata: { name: 'disk' }, spec });
  await apply(orders({ backup: { storage: 'disk', schedules: PBM_SCHEDULES } }));
  const upgrade = orders({ backup: { storage: 'disk', schedules: PBM_SCHEDULES }, version: '9.0.8' });
  const planned = await call('POST', '/api/v1/apply?dryRun=plan', { body: upgrade });
  expect(planned.body.warnings, planned.text).toContainEqual(WARNING);
  await apply(upgrade);
  const raised = await call('POST', '/api/v1/namespaces/default/operations?dryRun=plan', {
    body: { spec: { type: 'RaiseFCV', mongodbResourceRef: { name: 'orders' } } },
  });
  expect(raised.body.warnings, raised.text).toContainEqual(WARNING);
});
