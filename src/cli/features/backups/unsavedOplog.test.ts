import { expect, test } from 'vitest';
import type { ApiObject } from '../../../api/objects.ts';
import { unsavedOplogFix } from './unsavedOplog.ts';

const database = (pitr: string) =>
  ({
    spec: { backup: { pitr: { oplogSpan: '10m' } } },
    status: { backup: { pitr, lastSuccessful: { restoreTo: '1970-01-01T00:00:10Z' } } },
  }) as ApiObject<'MongoDB'>;

test('waiting is advised only for a past time whose oplog will be saved', () => {
  expect(unsavedOplogFix(database('Running'), 20_000, 30_000)).toContain('saved every 10m; wait');
  for (const time of [5_000, 40_000, Number.NaN])
    expect(unsavedOplogFix(database('Running'), time, 30_000)).toBeUndefined();
  for (const other of [database('Disabled'), null])
    expect(unsavedOplogFix(other, 20_000, 30_000)).toBeUndefined();
});
