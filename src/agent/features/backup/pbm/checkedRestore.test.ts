import { expect, test } from 'vitest';
import { NotRestorable } from '../../../../backup/pbm/replay/inspect.ts';
import { checkFailure } from './checkedRestore.ts';

test('a restore reports a mismatch only if a comparison found one', () => {
  expect(checkFailure(new NotRestorable('collection shop.orders is missing'))).toBe(
    'the restored data does not match the source: collection shop.orders is missing',
  );
  expect(checkFailure(new Error('connect ECONNREFUSED 127.0.0.1:9000'))).toBe(
    'PBM restored the data, but Belay could not finish checking it: connect ECONNREFUSED 127.0.0.1:9000',
  );
});
