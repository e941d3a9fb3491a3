import { expect, test } from 'vitest';
import { snapshotBackup } from '../../../../../protocol/backupInfo.ts';
import { EPOCH_STEP } from '../../../../../protocol/dataDirectory.ts';
import type { OpTime } from '../../../../../protocol/oplogRanges.ts';
import { type SnapshotMetadata, snapshotMetadata } from '../../../../../protocol/snapshot.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import { succeededStatus, withChecks } from '../catalog/backups.ts';
import { restoreInputsOf } from '../catalog/needs.ts';
import { timeText } from '../catalog/restorePoints.ts';
import { continuationMetadata } from './continuation.ts';

const [OLD, NEW] = ['default/shop-00000001', 'default/shop-00000002'];
const at = (seconds: number, term = 1) => ({ seconds, increment: 1, term });
const SNAPSHOT = {
  ...{
    name: 'snapshot-a',
    id: 'a'.repeat(64),
    path: '/data',
    replicaSet: 'shop',
    member: 'shop-0',
    mongodbVersion: '8.0.0',
    fcv: '8.0',
  },
  ...{ restoredBytes: 9, addedBytes: 9, lockedMillis: 9, startedAt: 0, finishedAt: 0, lastWrite: at(10) },
  source: { uid: 'u', name: 'shop', type: 'ReplicaSet', fileLayout: {}, continuous: true },
} as const;

const directory = (prefix: string, snapshot: SnapshotMetadata, from: OpTime, to: OpTime): StoredBackups => ({
  prefix,
  backups: [snapshotBackup(snapshot)],
  ranges: [],
  archiveRanges: { shop: [{ start: from.seconds * 1000, end: to.seconds * 1000, first: from, limit: to }] },
});

const continued = (listed: StoredBackups, last: OpTime, epoch = EPOCH_STEP) =>
  continuationMetadata({
    origin: { epoch, prefix: listed.prefix, storages: [], pending: [] },
    links: new Map([['shop', { last, first: at(last.seconds + 100, epoch + 1) }]]),
    ...{ listed, prefix: NEW, source: { uid: 'v' }, now: 0 },
  });

test('a second restore copies the spans of the first, and needs only the oplog of its own directory kept', () => {
  const first = continued(directory(OLD, SNAPSHOT, at(5), at(50)), at(20))!;
  const [start, target] = [first.lastWrite, at(130, EPOCH_STEP + 1)];
  const second = continued(directory(NEW, first, start, at(150, EPOCH_STEP + 1)), target, 2 * EPOCH_STEP)!;
  expect(snapshotMetadata.parse(second).continues).toEqual({
    snapshot: 'snapshot-a',
    snapshotTime: 10_000,
    directory: 'shop-00000001',
    spans: {
      shop: [
        { directory: 'shop-00000001', archive: 'shop', after: at(10), last: at(20) },
        { archive: 'shop', after: start, last: target },
      ],
    },
  });
  expect(second.id).not.toBe(SNAPSHOT.id);
  expect(succeededStatus(snapshotBackup(second)).continues?.oplogFrom).toBe(timeText(120_000));
});

test.each([
  ['begins after the snapshot', at(15), at(20)],
  ['ends before the restored entry', at(5), at(60)],
  ['is of another history', at(5), at(20, EPOCH_STEP)],
  ['has only a later snapshot', at(5), at(8)],
])('there is no continuation if the archive %s', (_, from, last) => {
  expect(continued(directory(OLD, SNAPSHOT, from, at(50)), last)).toBeNull();
});

test('the restore of a snapshot without its oplog keeps no oplog', () => {
  const metadata = continued(directory(NEW, SNAPSHOT, at(30), at(50)), at(10))!;
  expect(succeededStatus(snapshotBackup(metadata)).continues).toEqual({
    snapshot: 'snapshot-a',
    snapshotTime: timeText(10_000),
    spans: [{ from: '10:1', until: '10:2', kind: 'empty' }],
  });
});

test('a storage check completes the status that 0.7.0 recorded of a continuation', () => {
  const metadata = continued(directory(OLD, SNAPSHOT, at(5), at(50)), at(20))!;
  const status = { ...succeededStatus(snapshotBackup(metadata)), prefix: NEW };
  const old = { ...status, continues: { snapshot: 'snapshot-a', snapshotTime: timeText(10_000) } };
  const checked = withChecks(
    { uid: 'u', status: old },
    { findings: [{ uid: 'u', continues: status.continues }] },
  );
  expect([restoreInputsOf(old).keys, restoreInputsOf(checked).keys]).toEqual([[NEW], [OLD, NEW]]);
});
