import { expect, test } from 'vitest';
import { brief } from './brief.ts';

test('a long message loses whole clauses from its end, and a short one nothing', () => {
  expect(brief('waiting; unavailable: orders-0')).toBe('waiting; unavailable: orders-0');
  expect(brief(`waiting; no majority; unavailable: ${'orders-0, '.repeat(40)}`)).toBe('waiting; no majority');
});
