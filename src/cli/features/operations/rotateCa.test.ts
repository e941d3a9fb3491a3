import { expect, onTestFinished, test } from 'vitest';
import { makeCli } from '../../../../test/support/cli/rig.ts';
import { orders } from '../../../../test/support/server/rig.ts';
import type { CaStatus } from '../../../api/certificates.ts';
import { BelayError } from '../../../base/error.ts';

test('with --all, a rotation that cannot start fails the command but not the other rotations', async () => {
  const names = ['first', 'second'];
  const status: CaStatus = {
    phase: 'stable',
    ready: true,
    waitsFor: [],
    waiting: 0,
    notAfter: '',
    fingerprint: '',
    sharedWith: [],
    skipped: names.map((name) => ({ namespace: 'default', name, reason: 'OwnCA' })),
  };
  const cli = await makeCli(({ caRotation }) => ({
    caRotation: {
      ...caRotation,
      status: async () => status,
      introduce: async (database) => {
        if (database?.name === 'first') throw new BelayError('Refused', 'not now');
        return { ...status, phase: 'introduced' };
      },
    },
  }));
  onTestFinished(cli.close);
  for (const name of names) await cli.api.call('POST', '/api/v1/apply', { body: orders({}, { name }) });
  const { code, out } = await cli.belay(['rotate', 'ca', '--all', '-o', 'json']);
  expect(code).toBe(4);
  expect(JSON.parse(out)).toMatchObject([
    { phase: 'introduced' },
    { error: 'not now' },
    { phase: 'introduced' },
  ]);
  expect((await cli.belay(['rotate', 'ca', 'first', '--all'])).code).toBe(2);
});
