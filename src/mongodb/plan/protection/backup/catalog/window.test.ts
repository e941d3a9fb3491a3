import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { seen } from '../../../../../../test/support/plan/fixtures.ts';
import { backupCondition, backupWarnings } from '../../../../../../test/support/plan/problems.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../../../base/units.ts';
import { views } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { unsavedOplogWarning } from '../../restore/methods.ts';
import { STAGES } from '../../restore/stages.ts';
import type { ActiveRestore } from '../../restore/types.ts';
import { archivePruning } from '../archive/retention.ts';
import { DAILY_SCHEDULE } from '../desired.ts';
import { configTask } from '../pbm/config.ts';
import type { BackupRequest } from '../types.ts';
import { timeOf, timeText } from './restorePoints.ts';
import { isRenewalDue, withRenewal } from './schedules.ts';

const DAILY = { name: DAILY_SCHEDULE, cron: '0 0 * * *', type: 'snapshot', keep: 1 } as const;

class WindowFixture extends BackupFixture {
  prunedTo = 0;

  constructor(window: number) {
    super({
      pitr: true,
      schedules: [DAILY, { ...DAILY, name: 'monthly', keep: 2 }],
      continuous: { window, interval: SECOND },
    });
    this.storage = { encrypted: true, passwordRevision: '1' };
  }

  /** The archive follows the writes, and then ends if there is a `rangeEndReason`. */
  wait(duration: number, rangeEndReason?: string): void {
    this.now += duration;
    const range = { restorableUntil: timeText(this.now + SECOND), ...(rangeEndReason && { rangeEndReason }) };
    this.backups = this.backups.map((backup) =>
      backup.status.rangeEndReason ? backup : { ...backup, status: { ...backup.status, ...range } },
    );
  }

  snapshot(spec: Partial<BackupRequest['spec']> = { schedule: DAILY_SCHEDULE }, change = {}): void {
    this.add(String(this.now), 'Succeeded', { type: 'snapshot', ...spec }, change);
    Object.assign(this.backups.at(-1)!.status, { continuous: true });
  }

  applyRetention(): void {
    const expired = this.expired();
    for (const step of this.perform(archivePruning(this.scene())))
      if (step.kind === 'pruneOplog') this.prunedTo = step.before;
    this.backups = this.backups.filter(({ name }) => !expired.includes(name));
  }

  days(count: number): this {
    for (let day = 0; day < count; day++) {
      this.wait(DAY);
      this.snapshot();
      this.applyRetention();
    }
    return this;
  }

  /** The member with the index `uploader` reports an active archive. A member without a state does not respond. */
  archiving(uploader: number, ...states: Parameters<typeof seen>[2]): PlannerInput {
    this.pbm = { [`orders-${uploader}`]: { archive: { location: '/main', state: 'active' } } };
    const scene = this.scene();
    const answers = seen(this.state, this.desired, states).members;
    const members = scene.observed.members.map((member, index) => ({
      ...member,
      facts: { ...member.facts!, database: answers[index]?.facts?.database ?? null },
    }));
    const observed = { ...scene.observed, members };
    return { ...scene, observed, all: views(scene.state, observed) };
  }

  restores(time: number): boolean {
    return this.backups.some(({ status, drillFailure }) => {
      const from = timeOf(status.restoreTo);
      return !drillFailure && this.prunedTo <= from && from < time && time <= timeOf(status.restorableUntil);
    });
  }
}

test('retention never removes what a time in the window needs, nor the last good snapshot', async () => {
  const event = fc.record({
    hours: fc.oneof(fc.integer({ min: 1, max: 30 }), fc.constant(24), fc.integer({ min: 1, max: 200 })),
    spec: fc.constantFrom(
      { schedule: DAILY_SCHEDULE },
      { schedule: '@base' },
      { schedule: 'monthly' },
      { expireAfter: '1h' },
    ),
    fault: fc.constantFrom('', '', '', 'gap', 'drill', 'missed'),
  });
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 7 }),
      fc.array(event, { minLength: 10, maxLength: 25 }),
      (days, events) => {
        const fixture = new WindowFixture(days * DAY);
        for (const { hours, spec, fault } of events) {
          fixture.wait(hours * HOUR, fault === 'gap' ? fault : undefined);
          if (fault !== 'missed') fixture.snapshot(spec, fault === 'drill' ? { drillFailure: fault } : {});
          const times = Array.from({ length: 24 * days + 1 }, (_, hour) => fixture.now - hour * HOUR);
          const offered = () => [
            times.filter((time) => fixture.restores(time)),
            fixture.backups.findLast((backup) => !backup.drillFailure),
          ];
          const before = offered();
          fixture.applyRetention();
          expect(offered()).toEqual(before);
        }
      },
    ),
    { numRuns: 30 },
  );
});

test('daily snapshots and their oplog expire after the window', () => {
  const { backups, prunedTo } = new WindowFixture(14 * DAY).days(30);
  expect([backups.length, prunedTo]).toEqual([15, timeOf(backups[0]?.status.restoreTo)]);
});

test('a clock that jumps a year ahead expires no more than two days would', () => {
  const fixture = new WindowFixture(14 * DAY).days(20);
  fixture.wait(365 * DAY);
  expect(fixture.expired()).toEqual([]);
  fixture.snapshot();
  expect(fixture.expired()).toHaveLength(2);
});

test('a running restore keeps its snapshot and the oplog after it', () => {
  const fixture = new WindowFixture(DAY);
  fixture.snapshot(undefined, { neededBy: 'a restore' });
  const time = fixture.now + HOUR;
  expect(fixture.days(5).restores(time)).toBe(true);
});

test('a removed window keeps its snapshots until later backups cover it', () => {
  const fixture = new WindowFixture(3 * DAY).days(5);
  const { continuous: _, ...backup } = fixture.desired.backup!;
  fixture.desired = {
    ...fixture.desired,
    backup: { ...backup, pitr: false, schedules: [{ ...DAILY, name: 'own', keep: 2 }] },
  };
  expect(fixture.expired()).toEqual([]);
  for (let day = 0; day < 5; day++) {
    fixture.now += DAY;
    fixture.add(`own-${day}`, 'Succeeded', { schedule: 'own' });
    fixture.applyRetention();
  }
  expect(fixture.backups.map(({ name }) => name)).toEqual(['own-3', 'own-4']);
  expect(fixture.scene().state.backup?.archive).toBeUndefined();
});

test('PBM saves the oplog until the first snapshot, also if the storage gets its password with the window', () => {
  const fixture = new BackupFixture({ pitr: true });
  fixture.add('logical', 'Succeeded');
  fixture.configure();
  fixture.storage = { revision: '2', encrypted: true, passwordRevision: '1' };
  fixture.desired = new WindowFixture(DAY).desired;
  expect(configTask(fixture.scene())).toMatchObject({ config: { revision: '2', pitr: { enabled: true } } });
  fixture.configure();
  WindowFixture.prototype.snapshot.call(fixture);
  expect(configTask(fixture.scene())).toMatchObject({ config: { pitr: { enabled: false } } });
});

const RESTORE = { stage: 'verifyBackup', switches: true } as ActiveRestore;

test('a restore waits for the last upload of a hung member only if there is no primary', () => {
  const fixture = new WindowFixture(DAY);
  const awaited = (scene: PlannerInput) => STAGES.saveArchive.awaits?.(scene, RESTORE);
  expect(awaited(fixture.archiving(2, 'PRIMARY', 'SECONDARY', 'SECONDARY'))).toBe('orders-2: uploading');
  expect(awaited(fixture.archiving(2, 'PRIMARY', 'SECONDARY', null))).toBeNull();
  expect(awaited(fixture.archiving(2, 'SECONDARY', 'SECONDARY', null))).toBe('orders-2: uploading');
});

test('the plan of a restore warns of unsaved writes only if they cannot be archived', () => {
  const fixture = new WindowFixture(DAY);
  expect(unsavedOplogWarning(fixture.archiving(0, 'PRIMARY', 'SECONDARY', null), RESTORE)).toBeNull();
  expect(unsavedOplogWarning(fixture.archiving(0, 'SECONDARY', null, null), RESTORE)).toContain('missing');
});

test('a logical backup does not cover for a base snapshot that cannot start', () => {
  const fixture = new WindowFixture(DAY);
  fixture.add('base', 'Waiting', { type: 'snapshot' });
  fixture.now += HOUR;
  fixture.add('logical', 'Succeeded');
  const scene = fixture.archiving(0, 'PRIMARY', 'SECONDARY', null);
  expect(backupCondition(scene)).toMatchObject({ status: 'False', reason: 'SnapshotWaiting' });
  expect(backupWarnings(scene)[0]).toMatchObject({ message: expect.stringContaining('new writes cannot') });
});

test('damage to an older snapshot gets a new one within a minute, which ends the doubt', () => {
  const fixture = new WindowFixture(7 * DAY);
  fixture.scene();
  fixture.days(2);
  expect(isRenewalDue(fixture.scene())).toBe(false);
  fixture.wait(HOUR);
  const [older, ...others] = fixture.backups;
  fixture.backups = [{ ...older!, restoreFailure: 'damaged', damageFoundAt: fixture.now }, ...others];
  Object.assign(older!.status, { snapshot: {} });
  Object.assign(others.at(-1)!.status, { snapshot: {} });
  fixture.state = withRenewal(fixture.state, fixture.now);
  expect(isRenewalDue(fixture.scene())).toBe(false);
  fixture.wait(MINUTE);
  expect(isRenewalDue(fixture.scene())).toBe(true);
  fixture.snapshot();
  Object.assign(fixture.backups.at(-1)!.status, { snapshot: {} });
  expect(isRenewalDue(fixture.scene())).toBe(false);
});
