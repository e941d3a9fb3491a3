import { expect, test, vi } from 'vitest';
import { OPERATIONS, type Target } from './operations.ts';

test.each(['collMod cappedSize', 'collMod cappedMax'])('%s is never sent for a view', async (label) => {
  const run = vi.fn();
  const db = { listCollections: () => ({ next: async () => ({ options: { viewOn: 'plain' } }) }) };
  const target = { db, name: 'view', run } as unknown as Target;
  await expect(OPERATIONS[label]?.(target)).rejects.toThrow('view is not capped');
  expect(run).not.toHaveBeenCalled();
});
