import { expect, test } from 'vitest';
import { DAY, HOUR, MINUTE, SECOND } from '../../../../../base/units.ts';
import { succeededStatus } from '../../../../plan/protection/backup/catalog/backups.ts';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';
import { compareWithListing, sizeWarnings, storageInputs } from './checkResults.ts';
import { pauseEnd } from './storageChecks.ts';

const OWN = [
  { metadata: { uid: 'own' }, status: { finishedAt: '2026-01-01T10:00:00Z' } },
] as unknown as BackupObject[];

const inputsWith = (status: object) =>
  storageInputs(
    {
      metadata: { uid: 's', generation: 1 },
      status: { phase: 'Ready', lastChecked: '2026-01-01T11:00:00Z', ...status },
    } as StorageObject,
    OWN,
  );

test.for([
  { lastChecked: '2026-01-01T12:00:00Z', backups: 7 },
  { missing: ['other'], unchecked: ['other'], findings: [{ uid: 'other', problem: 'damaged' }] },
])('a database is not planned again for %j', (status) => expect(inputsWith(status)).toEqual(inputsWith({})));

test.for([
  { lastChecked: '2026-01-01T09:00:00Z' },
  { phase: 'Failed' },
  { missing: ['own'] },
  { unchecked: ['own'] },
  { findings: [{ uid: 'own', problem: 'damaged' }] },
])('a database is planned again for %j', (status) => expect(inputsWith(status)).not.toEqual(inputsWith({})));

const NOW = Date.parse('2026-01-10T00:00:00Z');

/** The findings for four daily snapshots, whose statuses are this far behind the archive. */
function findingsOf(delay: number, isArchiving: boolean, end = {}) {
  const backups = [4, 3, 2, 1].map((days) => {
    const at = NOW - days * DAY;
    const snapshot = {
      source: { continuous: true },
      lastWrite: { seconds: at / SECOND, increment: 1, term: 1 },
    };
    return {
      name: `day-${days}`,
      type: 'snapshot',
      restoreTo: at,
      finishedAt: at,
      replicaSets: [{ name: 'rs' }],
      snapshot,
    };
  });
  const objects = backups.map((info) => ({
    metadata: { uid: info.name },
    status: { ...succeededStatus(info as never), restorableUntil: new Date(NOW - delay).toISOString() },
  }));
  const folder = { backups, ranges: [], archiveRanges: { rs: [{ start: NOW - 5 * DAY, end: NOW, ...end }] } };
  return compareWithListing(objects as never, folder as never, { awaited: [], isArchiving }).findings.map(
    ({ uid }) => uid,
  );
}

test('a check extends the range of an older snapshot only if the members do not', () => {
  const all = ['day-4', 'day-3', 'day-2', 'day-1'];
  expect(findingsOf(0, true)).toEqual([]);
  expect(findingsOf(9 * MINUTE, true)).toEqual(['day-2', 'day-1']);
  expect(findingsOf(9 * MINUTE, false)).toEqual(all);
  expect(findingsOf(3 * HOUR, true)).toEqual(all);
  expect(findingsOf(9 * MINUTE, true, { endCode: 'SegmentLost', endReason: 'a segment is gone' })).toEqual(
    all,
  );
});

test('only a large storage pauses between checks, and not after an edit or with a clock that was set back', () => {
  const pause = (backups: number, generation = 1, now = NOW) => {
    const status = { observedGeneration: 1, lastChecked: new Date(NOW).toISOString(), backups };
    return pauseEnd({ metadata: { generation }, status } as StorageObject, now) - now;
  };
  expect([pause(200), pause(6_000), pause(6_000, 2), pause(6_000, 1, NOW - DAY)]).toEqual([
    0,
    20 * SECOND,
    0,
    0,
  ]);
});

test('a storage warns above its documented number of backups', () => {
  expect(sizeWarnings(10_000)).toEqual([]);
  expect(sizeWarnings(10_001)).toEqual([expect.stringContaining('move some databases')]);
});
