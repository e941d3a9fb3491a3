import { expect, test } from 'vitest';
import { databaseFindings, updateFindings } from './findings.ts';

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

test('doctor names each newer patch release once', () => {
  const databases = [undefined, '7.0.34', ...Array(7).fill('8.0.23')].map((newerVersion, i) => ({
    metadata: { namespace: 'shop', name: `db${i}` },
    status: { newerVersion },
  }));
  expect(updateFindings(databases as never).map(({ message }) => message)).toEqual([
    'the patch release 7.0.34 can be installed for shop/db1',
    'the patch release 8.0.23 can be installed for shop/db2, shop/db3, shop/db4, shop/db5 and 3 more',
  ]);
});
