import { expect, test } from 'vitest';
import { databaseFindings } from './databaseFindings.ts';

test('doctor warns about degraded and failed databases', () => {
  const databases = ['Ready', 'Degraded', 'Reconciling', 'Failed', undefined].map((phase) => ({
    metadata: { namespace: 'shop', name: 'orders' },
    status: phase && { phase, message: 'no primary' },
  }));
  expect(databaseFindings(databases as never)).toMatchObject([
    {
      level: 'warning',
      message: 'shop/orders is Degraded: no primary',
      fix: expect.stringContaining('-n shop'),
    },
    { level: 'warning', message: 'shop/orders is Failed: no primary' },
  ]);
});
