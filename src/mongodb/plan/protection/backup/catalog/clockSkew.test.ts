import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { WRONG_CLOCK } from '../../../../../model/kinds/clockSkew.ts';
import { EPOCH_STEP } from '../../../../../protocol/dataDirectory.ts';
import type { OplogRange } from '../../../../../protocol/oplogRanges.ts';
import { advanceSchedule } from '../../drill/summary.ts';
import { archiveRange } from '../archive/archiveRange.ts';
import { backupState } from '../state.ts';
import { backupStatuses, backupSummary } from '../status.ts';
import { timeText, withoutFuture } from './restorePoints.ts';
import { type Candidate, latestProblem, latestTargetOf, selectBackup } from './selection.ts';

const JUMP: Millis = 10 * HOUR;
const FROZEN: Millis = JUMP + HOUR;
const at = (time: Millis, increment: number, term = 1) => ({ seconds: time / SECOND, increment, term });

const AHEAD: OplogRange = {
  start: 0,
  end: FROZEN,
  first: at(0, 1),
  limit: at(FROZEN, 500),
  writtenAt: JUMP + 5 * MINUTE,
  uncertain: [{ from: JUMP, to: FROZEN + SECOND }],
};

function snapshot(name: string, time: Millis, position: ReturnType<typeof at>, ranges = [AHEAD]): Candidate {
  const status: Candidate['status'] = {
    state: 'Succeeded',
    source: { uid: 'u', name: 'shop', type: 'ReplicaSet', replicaSets: [] },
    restoreTo: timeText(time),
    oplogPosition: `${position.seconds}:${position.increment}`,
    replicaSets: ['rs'],
    snapshot: {
      id: '',
      path: '',
      member: '',
      restoredBytes: 0,
      addedBytes: 0,
      lockedMillis: 0,
      term: position.term,
    },
  };
  return {
    name,
    status: { ...status, ...archiveRange({ ranges: [], archiveRanges: { rs: ranges } }, status) },
  };
}

function select(all: readonly Candidate[], wanted: object): string {
  const chosen = selectBackup(all, { database: 'shop', uid: 'u', ...wanted });
  return chosen.ok ? chosen.value.name : chosen.error;
}

test('while the cluster time is ahead, positions choose the snapshot, and later times are refused', () => {
  const all = [snapshot('before', HOUR, at(HOUR, 2)), snapshot('during', JUMP + MINUTE, at(FROZEN, 100))];
  expect(all.map(({ status }) => status.restorableUntil)).toEqual([timeText(JUMP), undefined]);
  expect(all.map(latestTargetOf)).toEqual(Array(2).fill({ oplogPosition: `${FROZEN / SECOND}:500` }));
  expect([
    select(all, { latest: true }),
    select(all, { time: FROZEN, increment: 99 }),
    select(all, { time: FROZEN, increment: 100 }),
    select(all, { time: JUMP }),
    select(all, { time: JUMP + SECOND }),
  ]).toEqual(['during', 'before', 'during', 'before', expect.stringContaining(WRONG_CLOCK)]);
});

test('after a restore has taken the timestamps back, each snapshot keeps its history, and latest is the new one', () => {
  const [since, end] = [JUMP + 6 * MINUTE, JUMP + 9 * MINUTE];
  const restored = { start: since, end, first: at(since, 1, EPOCH_STEP), limit: at(end, 7, EPOCH_STEP) };
  const ranges = [{ ...AHEAD, endReason: 'restored' }, restored];
  const all = [
    snapshot('during', JUMP + MINUTE, at(FROZEN, 100), ranges),
    snapshot('after', since, at(since, 5, EPOCH_STEP), ranges),
  ];
  expect(all.map(({ status }) => status.latest?.position)).toEqual([
    `${FROZEN / SECOND}:500`,
    `${end / SECOND}:7`,
  ]);
  expect(select(all, { latest: true })).toBe('after');
  // Until its first upload is listed, the new history has no range.
  expect(snapshot('after', since, at(since, 5, EPOCH_STEP)).status.latest).toBeUndefined();
});

test('the times since the oplog of PBM went into the future stay refused after the clock has passed them', () => {
  const f = new BackupFixture({ pitr: true });
  f.add('base', 'Succeeded');
  f.configure();
  const start = f.now;
  const saveUntil = (end: Millis, now: Millis) => {
    f.now = now;
    f.inventory = { ...f.inventory, pitr: { enabled: true, running: true, ranges: [{ start, end }] } };
    const { backup } = backupSummary(f.scene(), f.plan());
    f.backups = [...backupStatuses(f.scene(), f.plan())];
    return backup;
  };
  const [exact, frozen, later] = [start + MINUTE, start + HOUR, start + 2 * HOUR];
  const beforeJump = {
    from: timeText(start),
    to: timeText(exact),
    endReason: WRONG_CLOCK,
    endCode: 'WrongClock',
  };
  saveUntil(exact, exact);
  expect(saveUntil(frozen, exact + MINUTE)).toMatchObject({
    restorable: [beforeJump],
    clockSkew: { from: timeText(exact) },
  });
  expect(latestProblem(f.backups[0]!)).toContain(WRONG_CLOCK);
  const { restorable, clockSkew } = saveUntil(later, later) ?? {};
  expect(restorable).toEqual([beforeJump, { from: timeText(frozen + SECOND), to: timeText(later) }]);
  expect([clockSkew, latestProblem(f.backups[0]!)]).toEqual([undefined, null]);
});

test("a control plane whose clock is put back refuses no archived time, unlike one that sees a member's jump ahead", () => {
  const known = { continuous: true, restoreTo: timeText(DAY), restorableUntil: timeText(2 * DAY) };
  const range = { restorableUntil: timeText(2 * DAY + HOUR) };
  expect(withoutFuture(range, known, HOUR)).toEqual(range);
  expect(withoutFuture(range, known, 2 * DAY).uncertainTimes).toMatchObject([{ from: timeText(2 * DAY) }]);
});

test('no schedule sleeps until a time that was planned while the clock was ahead', () => {
  const cron = '0 * * * *';
  const f = new BackupFixture({ schedules: [{ name: 'hourly', cron, type: 'logical', keep: 3 }] });
  const now = f.now;
  f.now += 30 * DAY;
  f.scene();
  const { summary } = advanceSchedule({}, cron, f.now);
  f.now = now;
  expect(backupState(f.scene().state).schedules).toMatchObject([{ next: now + HOUR }]);
  expect(advanceSchedule(summary, cron, now)).toEqual({ summary: { cron, next: timeText(now + HOUR) } });
});
