import { expect, onTestFinished, test } from 'vitest';
import { makeApi } from '../../../../../test/support/server/rig.ts';
import type { Work } from '../../core/work.ts';
import { RESTORE_EFFECTS } from './effects.ts';

test('S10 a clone is queued once, and again after its pods have started empty', async () => {
  const api = await makeApi();
  onTestFinished(() => api.close());
  const metadata = { namespace: 'shop', name: 'copy', creationTimestamp: '2026-01-01T00:00:00.000Z' };
  const object = { metadata, spec: { dataSource: { backup: 'b' } } };
  const { informer } = api.control.engine;
  for (const suffix of ['', '', '-mjk3a0zz']) {
    const state = { backupPrefix: `shop/copy-0b1c7e52${suffix}` };
    await RESTORE_EFFECTS.queueClone({ ...api.deps, informer, object, state } as unknown as Work, {
      kind: 'queueClone',
    });
  }
  const { items } = await api.deps.store.list({ kind: 'Restore' });
  expect(items.map(({ metadata }) => metadata.name)).toEqual(['copy-clone-0b1c7e52', 'copy-clone-mjk3a0zz']);
});
