import { expect, test } from 'vitest';
import { Archived } from '../../../../../test/support/plan/archived.ts';
import { DAY, GIB, HOUR, MIB, MINUTE } from '../../../../base/units.ts';
import { drillPolicySchema } from '../../../../model/kinds/drill.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { timeText } from '../backup/catalog/restorePoints.ts';
import type { DesiredBackup } from '../backup/types.ts';
import { predictedProblems, predictions } from './status.ts';

/** Each daily snapshot takes an hour, and a full oplog covers about 17 minutes. */
function measured(policy: Partial<DesiredBackup>, holdMillis = MINUTE): PlannerInput {
  const f = new Archived();
  f.addCopy('second');
  const schedules = ['main', 'second'].map(
    (storage) => ({ name: storage, storage, cron: '0 2 * * *', keep: 1, type: 'snapshot' }) as const,
  );
  f.desired = { ...f.desired, backup: { ...f.desired.backup!, schedules, ...policy } };
  for (const storage of ['main', 'second']) {
    f.wait(DAY / 2);
    f.snapshot(storage);
  }
  for (const { status } of f.backups)
    Object.assign(status, {
      startedAt: timeText(f.now - HOUR),
      finishedAt: timeText(f.now),
      snapshot: { restoredBytes: 100 * GIB, addedBytes: GIB, holdMillis, method: 'twoPass' },
    });
  const writeRate = { entries: 100, oplogBytes: MIB, storedBytes: 1000 };
  const written = {
    since: f.now - 3 * DAY,
    until: f.now,
    entries: 26e6,
    oplogBytes: 26e8,
    storedBytes: 26e7,
  };
  f.pbm = { 'orders-0': { archive: { location: '/main', state: 'active', writeRate, written } } };
  const scene = f.scene();
  const oplog = { sizeMB: 1000, isShort: false };
  return { ...scene, all: scene.all.map((view) => ({ ...view, database: { ...view.database!, oplog } })) };
}

const codesOf = (input: PlannerInput): readonly string[] => [
  ...new Set(predictedProblems(input, predictions(input)).map(({ code }) => code)),
];

test("a copy's own read-back period lowers only its downloads", () => {
  const copies = [{ storage: 'second', window: DAY, readBackPeriod: '90d' }];
  const input = measured({
    proof: { readBackPeriod: '7d' },
    continuous: { window: DAY, interval: 1, copies },
  });
  const downloads = predictions(input).map(({ monthly }) => (monthly?.downloadedBytes ?? 0) / GIB);
  expect(downloads).toEqual([expect.closeTo(436, -2), expect.closeTo(36, -1)]);
});

test('a lock that would use much of the oplog is a problem before a snapshot fails', () => {
  expect(codesOf(measured({}))).toEqual([]);
  expect(codesOf(measured({}, 5 * MINUTE))).toEqual(['OplogShortForSnapshot']);
});

test.each([
  ['6h', []],
  ['auto', []],
  ['90m', ['DrillLimitShort']],
])("a drill's limit of %s has the problems %j", (timeLimit, codes) => {
  const drill = drillPolicySchema.parse({ cron: '0 4 * * 0', timeLimit });
  expect(codesOf(measured({ drill }))).toEqual(codes);
});
