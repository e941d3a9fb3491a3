import { expect, test } from 'vitest';
import { withoutDocuments } from '../../base/redact.ts';
import {
  BACKUP_UNUSABLE,
  oplogDamaged,
  REPLAY_FAILED,
  UNKNOWN,
  UNRELATED,
} from '../../protocol/restoreCause.ts';
import type { RestoreCause } from '../kinds/restoreCause.ts';
import { translateReleased } from './texts.ts';

// The texts in this file are copied from the releases. They stay as they are when a message is reworded.
const DUPLICATE = 'could not restore the data: mongorestore: E11000 duplicate key error';
const DAMAGED_SEGMENT =
  'could not prepare the data on shop-0: cannot restore to 1970-01-01T00:00:50Z: after 1970-01-01T00:00:30Z, oplog/shop/1970010100/0001_0000000030.0000000001.1_0000000040.0000000002.1_0a1b2c3d_500_700.bson.zst.age is missing or damaged';
const DAMAGE = oplogDamaged(30_000, 40_000);

const atEntry = (second: number, error = 'DuplicateKey'): string =>
  withoutDocuments(
    `reply oplog: replay chunk 1.60: applying an entry: op: {"Timestamp":{"T":${second},"I":1},"Namespace":"shop.a"} | merr <nil>: applyOps: (${error}) E11000`,
  );

test.each<[string, RestoreCause]>([
  [DUPLICATE, BACKUP_UNUSABLE],
  ['b/rs/shop.orders.s2 is missing or damaged; no data was changed', BACKUP_UNUSABLE],
  ['s2: corrupt input, crc mismatch', BACKUP_UNUSABLE],
  [DAMAGED_SEGMENT, DAMAGE],
  [
    'after 1970-01-01T00:00:30Z, a segment of the oplog archive is missing or damaged',
    { code: 'OplogMissing' },
  ],
  ['pbmPitr/rs/20260101/1.2.oplog.s2 is missing or damaged', { code: 'OplogMissing' }],
  [atEntry(30, 'BSONObjectTooLarge'), { code: 'ReplayFailed', from: '1970-01-01T00:00:30Z' }],
  ['restore indexes: E11000 duplicate key error', REPLAY_FAILED],
  ['the restored data does not match the saved oplog: shop.a', REPLAY_FAILED],
  ['reply oplog: replay chunk 20.60: s2: corrupt input, crc mismatch', REPLAY_FAILED],
  [atEntry(30, 'OutOfDiskSpace'), UNKNOWN],
  ['compose: read bson: unexpected EOF', UNKNOWN],
  [`the disk is full; the rollback ${DUPLICATE}`, UNKNOWN],
  ['the temporary mongod ran out of memory and was killed', UNRELATED],
  ['could not check the safety backup: s/rs/shop.orders.s2 is missing or damaged', UNRELATED],
  ['the snapshot is missing or damaged: file too short; read tcp: i/o timeout', UNRELATED],
  ['the snapshot is missing or damaged: no such file; open: too many open files', UNRELATED],
])('a released version reported "%s"', (message, cause) => {
  expect(translateReleased('Restore', { state: 'Failed', message })).toEqual({
    state: 'Failed',
    message,
    cause: { ...cause, message: message.split('; ')[0] },
  });
});

test.each([
  ['the database was restored', 'Restored'],
  ['the database continued with other data', 'OtherData'],
  ['the feature compatibility version changed', 'FcvChanged'],
  ['a shard was added', 'ShardAdded'],
  ['a shard was removed', 'ShardRemoved'],
  ['a shard was added or removed', 'ShardsChanged'],
  ['the oplog has a gap, in which it was not saved', 'NotSaved'],
  ['a segment of the oplog archive is missing or damaged', 'SegmentLost'],
  ['the oplog has a gap, from a restore or from missing chunks', 'Other'],
  ['a shard was being added', 'Other'],
  ['restore r failed: the restored data does not match the saved oplog', 'Other'],
])('a released version ended a range because "%s"', (reason, code) => {
  const [range, backup] = [{ endReason: reason }, { rangeEndReason: reason }];
  expect([
    translateReleased('MongoDB', { backup: { restorable: [range, {}] } }),
    translateReleased('Backup', backup),
    translateReleased('BackupStorage', { findings: [backup] }),
    translateReleased('oplogBreak', { reason }),
  ]).toEqual([
    { backup: { restorable: [{ ...range, endCode: code }, {}] } },
    { ...backup, rangeEndCode: code },
    { findings: [{ ...backup, rangeEndCode: code }] },
    { reason, code },
  ]);
});

test.each([
  ['Backup', { rangeEndReason: 'the database was restored', rangeEndCode: 'Other' }],
  ['Restore', { state: 'Failed', message: DUPLICATE, cause: UNRELATED }],
  ['Restore', { state: 'Succeeded', message: DUPLICATE }],
  ['Operation', { state: 'Failed', message: DUPLICATE }],
  ['Backup', null],
])('the %s status %j needs no translation', (kind, status) => {
  expect(translateReleased(kind, status)).toEqual(status);
});

test('a released version promised an undo only in its message', () => {
  const undoNote = 'it can be undone until 2026-01-02T00:00:00Z, from a safety backup';
  const status = { undoUntil: '2026-01-02T00:00:00Z', message: `restored; ${undoNote}; 1 user returns` };
  expect(translateReleased('Restore', status)).toEqual({ ...status, undoNote });
});
