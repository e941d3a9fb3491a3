import { expect, test, vi } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import type { Work } from '../../core/work.ts';
import { RESTORE_EFFECTS } from './effects.ts';

test.each([
  ['replies', async () => ({})],
  ['does not reply', () => Promise.reject(new Error('no answer'))],
])(
  'a restore asks for a new report of the settings to keep, and continues if the primary %s',
  async (_, reply) => {
    const { state, desired, observed, now } = new BackupFixture().scene();
    const observe = vi.fn(reply);
    const work = {
      state: { ...state, restore: { active: { source: {}, time: null, namespaces: [] } } },
      desired,
      reading: observed,
      clock: { now: () => now },
      agents: { observe, host: () => null },
      storages: {
        resolve: async () => ({ type: 'filesystem', path: '/backups' }),
        run: async () => ({ ok: true }),
      },
    } as unknown as Work;
    const { outcome } = await RESTORE_EFFECTS.verifyBackup(work, {
      kind: 'verifyBackup',
      restore: 'r',
      target: 'orders',
      via: 'orders-1',
    });
    expect(outcome).toMatchObject({ kind: 'done' });
    expect(observe.mock.calls).toMatchObject([[{ serviceId: state.members[0]?.serviceId }]]);
  },
);
