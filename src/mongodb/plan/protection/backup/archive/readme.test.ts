/** Runs the two examples of README.md. */
import { describe, expect, test } from 'vitest';
import { Archived } from '../../../../../../test/support/plan/archived.ts';
import { SECOND } from '../../../../../base/units.ts';
import { snapshotBackup } from '../../../../../protocol/backupInfo.ts';
import { continuationName } from '../../../../../protocol/continuation.ts';
import { isShared } from '../../../../../protocol/fork.ts';
import type { OpTime } from '../../../../../protocol/oplogRanges.ts';
import type { SnapshotMetadata } from '../../../../../protocol/snapshot.ts';
import { epochAt } from '../../../core/activity/clients.ts';
import { succeededStatus } from '../catalog/backups.ts';
import { restoreInputsOf } from '../catalog/needs.ts';
import { continuationMetadata, continuationSteps } from './continuation.ts';
import { abandonedWriteSteps, sealSteps, unsealedStorageWarnings } from './forks.ts';

const DIRECTORY = 'default/orders-3f9a1c2e';

describe('a continuation', () => {
  const at = (time: string): number => Date.parse(`2027-03-01T${time}Z`);
  const entry = (time: string, term = 3): OpTime => ({ seconds: at(time) / SECOND, increment: 1, term });
  const epoch = epochAt(at('14:30'));
  const SNAPSHOT = {
    name: 'snapshot-20270301T020000Z-5b1d07',
    replicaSet: 'orders',
    lastWrite: entry('02:00'),
    source: { continuous: true },
  } as SnapshotMetadata;
  const link = { last: entry('13:59:58'), first: entry('14:41', epoch + 1) };
  const span = { archive: 'orders', after: entry('02:00'), last: link.last };

  /** The continuation of `base`, if the archive has the entries from `first` to `limit`. */
  function continued(base: SnapshotMetadata, first: OpTime, limit: OpTime, { last } = link) {
    const range = { start: first.seconds * SECOND, end: limit.seconds * SECOND, first, limit };
    return continuationMetadata({
      origin: { epoch, prefix: DIRECTORY, storages: ['main'], pending: ['main'] },
      listed: {
        prefix: DIRECTORY,
        backups: [snapshotBackup(base)],
        ranges: [],
        archiveRanges: { orders: [range] },
      },
      links: new Map([['orders', { ...link, last }]]),
      ...{ prefix: DIRECTORY, source: { uid: 'u' }, now: at('14:41') },
    });
  }

  test('names the snapshot and the old oplog, and a later restore skips the mistake', () => {
    const continuation = continued(SNAPSHOT, entry('01:00'), entry('14:30'))!;
    expect(continuation).toMatchObject({ name: 'snapshot-continuation-68221800', lastWrite: link.first });
    expect(continuation.continues).toEqual({
      snapshot: SNAPSHOT.name,
      snapshotTime: at('02:00'),
      spans: { orders: [span] },
    });
    const status = { ...succeededStatus(snapshotBackup(continuation)), prefix: DIRECTORY };
    expect(restoreInputsOf(status, at('16:00'))).toMatchObject({
      files: { directory: DIRECTORY, name: SNAPSHOT.name },
      oplog: [
        { from: at('02:00'), to: at('13:59:58') },
        { from: at('14:41'), to: at('16:00') },
      ],
    });
  });

  test('does not exist if the archive begins after the snapshot', () => {
    expect(continued(SNAPSHOT, entry('03:00'), entry('14:30'))).toBeNull();
  });

  test('is copied by the continuation of a second restore', () => {
    const first = continued(SNAPSHOT, entry('01:00'), entry('14:30'))!;
    const last = entry('15:00', epoch + 1);
    const second = continued(first, link.first, entry('16:00', epoch + 1), { ...link, last });
    expect(second?.continues?.spans).toEqual({
      orders: [span, { archive: 'orders', after: link.first, last }],
    });
  });
});

describe('a fork', () => {
  const at = (time: string): number => Date.parse(`2027-03-02T${time}Z`);
  const entry = (time: string): OpTime => ({ seconds: at(time) / SECOND, increment: 1, term: 7 });
  const last = entry('10:00');
  const seal = { kind: 'sealDirectory', storage: 'main', directory: DIRECTORY } as const;

  function forked(found: { readonly ends?: readonly OpTime[] } = { ends: [last] }): Archived {
    const db = new Archived();
    const leftOut = { 'volume-1': '8.0.0', 'volume-2': '8.0.0' };
    const sets = { orders: { survivors: ['db1:27017'], leftOut, last, ...found } };
    db.state = { ...db.state, backupPrefix: DIRECTORY, forks: [{ uid: 'force', sets }] };
    db.now = at('10:06');
    return db;
  }

  test('leaves the directory, seals it, and searches it a minute later', () => {
    const db = forked();
    const next = `${DIRECTORY}-n0qka4w0-continued`;
    expect(sealSteps(db.scene())).toEqual([seal]);
    expect(db.state).toMatchObject({
      backupPrefix: next,
      forks: [
        { left: { directory: DIRECTORY, next, at: at('10:06') }, unsealed: ['main'], unread: ['main'] },
      ],
    });
    expect(continuationSteps(db.scene())).toMatchObject([{ storage: 'main', primaries: ['orders-0'] }]);
    expect(continuationName(db.state.backup?.origin?.forkId ?? 0)).toBe('snapshot-continuation-68292360');
    db.perform([seal]);
    expect(db.state.forks).toMatchObject([{ unsealed: [], unread: ['main'] }]);
    expect(abandonedWriteSteps(db.scene())).toEqual([]);
    db.now = at('10:07');
    expect(db.perform(abandonedWriteSteps(db.scene()))).toMatchObject([{ primaries: ['orders-0'] }]);
    expect(db.state.forks).toMatchObject([{ unsealed: [], unread: [] }]);
    expect([isShared(entry('09:59'), [last]), isShared(entry('10:04'), [last])]).toEqual([true, false]);
  });

  test('stays in the directory until the last shared entries are known', () => {
    expect(forked({}).scene().state.backupPrefix).toBe(DIRECTORY);
  });

  test('reports a storage that it cannot seal, and does not search it', () => {
    const db = forked();
    db.storage = { ...db.storage, problem: { reason: 'StorageUnavailable', message: 'timed out' } };
    expect(unsealedStorageWarnings(db.scene())).toMatchObject([{ code: 'StorageNotFenced' }]);
    db.now = at('10:07');
    db.storage = { ...db.storage, problem: null };
    expect(abandonedWriteSteps(db.scene())).toEqual([]);
  });
});
