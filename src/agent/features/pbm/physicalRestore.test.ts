import { expect, test } from 'vitest';
import { resultOf } from './physicalRestore.ts';

test('a physical restore to a time fails if a member has failed, because that one may have replayed the oplog', () => {
  const description = { status: 'partlyDone', replsets: [{ nodes: [{}, { error: 'replay pitr oplog' }] }] };
  expect(resultOf(description, 1_000)).toEqual({ state: 'failed', message: 'replay pitr oplog' });
  expect(resultOf(description, undefined).state).toBe('succeeded');
});
