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

test('doctor warns about a blocked database, with its first remedy', () => {
  const blocks = [{ message: 'no host fits' }];
  const remedies = [{ description: 'add a host', command: 'belay host token' }];
  const metadata = { namespace: 'shop', name: 'orders' };
  expect(
    databaseFindings([{ metadata, status: { phase: 'Reconciling', blocks, remedies } }] as never),
  ).toMatchObject([
    {
      message: 'shop/orders is Blocked: no host fits',
      fix: expect.stringMatching(/^add a host: belay host token/),
    },
  ]);
});
