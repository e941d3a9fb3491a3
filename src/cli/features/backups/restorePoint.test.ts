import { expect, test } from 'vitest';
import type { ApiObject } from '../../../api/objects.ts';
import { unsavedOplogFix } from './restorePoint.ts';

const database = (pitr: string, conditions: readonly object[] = []) =>
  ({
    spec: { backup: { pitr: { oplogSpan: '10m' } } },
    status: { conditions, backup: { pitr, lastSuccessful: { restoreTo: '1970-01-01T00:00:10Z' } } },
  }) as ApiObject<'MongoDB'>;

test('waiting is advised only for a past time whose oplog will be saved', () => {
  expect(unsavedOplogFix(database('Running'), 20_000, 30_000)).toContain('saved every 10m; wait');
  for (const time of [5_000, 40_000, Number.NaN])
    expect(unsavedOplogFix(database('Running'), time, 30_000)).toBeUndefined();
  for (const other of [database('Disabled'), null])
    expect(unsavedOplogFix(other, 20_000, 30_000)).toBeUndefined();
});

test.each([
  ['Starting', 'ArchiveBehind', 'the oplog is not being saved: why'],
  ['Running', 'StorageUnavailable', 'the oplog is not being saved: why'],
  ['Starting', 'Starting', 'wait for the next save'],
  ['Running', 'LastBackupFailed', 'wait for the next save'],
])('while saving is %s and BackupReady has the reason %s, the advice is "%s"', (pitr, reason, advice) => {
  const condition = { type: 'BackupReady', status: 'False', reason, message: 'why' };
  expect(unsavedOplogFix(database(pitr, [condition]), 20_000, 30_000)).toContain(advice);
});
