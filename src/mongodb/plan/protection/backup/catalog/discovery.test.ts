import { expect, test } from 'vitest';
import { type DiscoveredBackup, withOriginalNames } from './discovery.ts';

test('a backup gets its original name unless that is unknown, invalid, taken or ambiguous', () => {
  const backups = ['free', undefined, '../x', 'taken', 'twice', 'twice', 'b1'].map(
    (originalName, i) => ({ name: `b${i}`, status: { originalName } }) as DiscoveredBackup,
  );
  expect(
    withOriginalNames(backups, ['taken'])
      .map(({ name }) => name)
      .join(),
  ).toBe('free,b1,b2,b3,b4,b5,b6');
});
