import { expect, test } from 'vitest';
import { isTemporaryCode } from './errorCodes.ts';

test.each([
  ['LockFailed', 107, true],
  ['NotWritablePrimary', 10_107, true],
  ['OutOfDiskSpace', 14_031, false],
  ['Unauthorized', 13, false],
])('%s (%i) is temporary: %s', (_, code, isTemporary) => {
  expect(isTemporaryCode(code)).toBe(isTemporary);
});
