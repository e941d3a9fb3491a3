import { expect, test } from 'vitest';
import { MemoryShortage } from './context.ts';
import { exitFailure } from './scratchMongod.ts';

test('a crash while samples run is described without their values', () => {
  const log = [
    'terminate() called: secret',
    JSON.stringify({ s: 'F', msg: 'Invariant failure', attr: { error: { errmsg: 'bad value: secret' } } }),
  ].join('\n');
  expect(exitFailure(log, 'SIGABRT', false).message).toContain('Invariant failure: bad value: secret');
  expect(exitFailure(log, 'SIGABRT', true).message).toBe(
    'mongod exited on the restored files (SIGABRT): Invariant failure',
  );
});

test.each([
  ['SIGKILL', true, true],
  ['SIGKILL', false, false],
  ['SIGABRT', true, false],
])('an exit by %s, with an OOM kill %s, is a lack of memory: %s', (status, oomKill, expected) => {
  expect(exitFailure('', status, false, oomKill) instanceof MemoryShortage).toBe(expected);
});
