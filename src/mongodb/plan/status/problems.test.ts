import { describe, expect, test } from 'vitest';
import { Archived } from '../../../../test/support/plan/archived.ts';
import { BackupFixture } from '../../../../test/support/plan/backups.ts';
import { FILLING_DISK, pausedAndFailing, statusOf } from '../../../../test/support/plan/problems.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import { MEMBER_CAUSES, OUTAGE_CAUSES } from '../../../model/kinds/health.ts';
import type { MongoDBSpec } from '../../../model/kinds/mongodb.ts';
import { type MongoDBStatus, mongodbStatusSchema } from '../../../model/kinds/mongodbStatus.ts';
import { codeFor } from '../../../model/kinds/problemTable.ts';
import { problemStatus } from '../core/problemList.ts';
import { type ProblemDraft, problem, problemsOf } from '../core/problems.ts';
import { lossesOf } from '../losses/losses.ts';
import { eventsFor } from './events.ts';

const codesOf = ({ problems = [] }: Pick<MongoDBStatus, 'problems'>): readonly string[] =>
  problems.map(({ code }) => code).filter((code) => !['SharedHost', 'FailureDomainUnknown'].includes(code));

const reasonOf = ({ conditions }: MongoDBStatus, type: string): string | undefined =>
  conditions.find((condition) => condition.type === type)?.reason;

test('a paused database whose archive fails and whose disk is filling shows all three problems', () => {
  const status = mongodbStatusSchema.parse(statusOf(pausedAndFailing(), null, FILLING_DISK));
  expect(codesOf(status)).toEqual(['Paused', 'DiskFilling', 'BackupsPaused', 'ArchiveUploadFailing']);
  expect([reasonOf(status, 'Blocked'), reasonOf(status, 'BackupReady')]).toEqual(['Paused', 'Paused']);
  expect(status.warnings).toContainEqual(expect.stringContaining('orders-1 will be full in about 4 days'));
});

test("the refusal of a deletion names the archive's failure, although BackupReady names the pause", () => {
  const spec = { backup: { enabled: true, recoveryWindow: '1d' } } as MongoDBSpec;
  const refusalOf = (fixture: Archived): string | undefined => {
    const database = { metadata: { namespace: 'default', name: 'orders' }, spec, status: statusOf(fixture) };
    const { state } = fixture.scene();
    const losses = lossesOf({ type: 'DeleteDatabase', database, state, all: [], undoable: [] });
    return losses.find(({ kind }) => kind === 'writes')?.description;
  };
  expect(refusalOf(new Archived())).toBeUndefined();
  expect(refusalOf(pausedAndFailing())).toMatch(/cannot be restored: the oplog of orders is not archived/);
});

test('a problem that its condition does not show causes its event once', () => {
  const database = new Archived();
  database.desired = { ...database.desired, paused: true };
  const paused = statusOf(database);
  database.failing = ['main'];
  database.wait();
  const failing = statusOf(database, paused);
  expect(eventsFor(paused, failing, 0)).toMatchObject([{ type: 'Warning', reason: 'ArchiveBehind' }]);
  expect(eventsFor(failing, statusOf(database, failing), 0)).toEqual([]);
});

test("the conditions of an earlier release's status cause no second event", () => {
  const { problems: _, ...released } = statusOf(pausedAndFailing());
  const events = eventsFor(released, statusOf(pausedAndFailing(), released), 0);
  expect(events.map(({ reason }) => reason)).toEqual(['ArchiveBehind']);
});

test('lasting problems do not change the status, and one that returns starts again', () => {
  const database = pausedAndFailing();
  const first = statusOf(database, null, FILLING_DISK);
  database.wait(HOUR);
  expect(statusOf(database, first, FILLING_DISK)).toEqual(first);
  const returned = statusOf(database, statusOf(database, first), FILLING_DISK);
  const restarted = returned.problems?.filter(({ since }) => Date.parse(since) === database.now);
  expect(codesOf({ problems: restarted })).toEqual(['DiskFilling']);
});

test('a database that works has no problems, with or without backups', () => {
  const database = new Archived();
  expect(codesOf(statusOf(database))).toEqual([]);
  const plain = new BackupFixture();
  const { backup: _, ...desired } = plain.desired;
  plain.desired = desired;
  expect([codesOf(statusOf(plain)), reasonOf(statusOf(plain), 'BackupReady')]).toEqual([[], 'NotConfigured']);
});

test('a suspension does not report the stopped oplog as a fault, but still reports the storage', () => {
  const database = new BackupFixture({ pitr: true });
  database.add('base', 'Succeeded');
  database.configure();
  database.now += HOUR;
  expect(codesOf(statusOf(database))).toEqual(['PitrStopped']);
  database.desired = { ...database.desired, suspend: true };
  expect(codesOf(statusOf(database))).toEqual(['BackupsSuspended']);
  database.storage = { problem: { reason: 'AgentNotConnected', message: 'no host can check it' } };
  expect(codesOf(statusOf(database))).toEqual(['BackupsSuspended']);
  database.storage = { problem: { reason: 'Timeout', message: 'no answer' } };
  expect(statusOf(database).problems).toContainEqual(
    expect.objectContaining({ code: 'StorageCheckFailed', subject: 'main', details: { reason: 'Timeout' } }),
  );
});

describe('a failed backup advises a new one', () => {
  const commandsOf = (database: BackupFixture): unknown =>
    statusOf(database).remedies?.flatMap(({ source, command }) => (source === 'BackupReady' ? command : []));

  test.each(['snapshot', 'logical'] as const)(
    'a snapshot after a %s backup with a recovery window',
    (type) => {
      const database = new Archived();
      database.add('manual', 'Failed', { type });
      expect(reasonOf(statusOf(database), 'BackupReady')).toBe('LastBackupFailed');
      expect(commandsOf(database)).toEqual(['belay backup create orders --type snapshot -n default']);
      database.add('again', 'Waiting', { type: 'snapshot' });
      expect(commandsOf(database) ?? []).toEqual([]);
    },
  );

  test("a schedule's type on its storage, also after a later backup of another type", () => {
    const schedule = {
      name: 'weekly',
      cron: '0 3 * * 0',
      type: 'physical',
      storage: 'far',
      keep: 3,
    } as const;
    const database = new BackupFixture({ schedules: [schedule] });
    database.otherStorages = { far: {} };
    database.add('run', 'Failed', { type: 'physical', storage: 'far', schedule: 'weekly' });
    const commands = ['belay backup create orders --type physical --storage far -n default'];
    expect(commandsOf(database)).toEqual(commands);
    database.add('manual', 'Succeeded');
    expect(codesOf(statusOf(database))).toEqual(['ScheduledBackupUnusable']);
    expect(commandsOf(database)).toEqual(commands);
  });
});

describe('the list', () => {
  const scope = { namespace: 'default', name: 'orders' };

  test('is bounded for each code, while the warnings stay complete', () => {
    const many = problemsOf(
      'UserNotReady',
      Array.from({ length: 500 }, (_, i) => `user ${i}`),
    );
    const status = problemStatus([...many, problem('DiskFilling', 'soon')], { scope, before: null, now: 0 });
    expect([status.problems?.length, codesOf(status).at(-1), status.warnings.length]).toEqual([
      21,
      'DiskFilling',
      501,
    ]);
  });

  test('keeps the start of a fault that spreads to another member', () => {
    const lagging = (...members: string[]): ProblemDraft => ({
      code: 'Lagging',
      subject: members.join(', '),
      message: 'behind',
      details: { members, expected: false },
    });
    const before = problemStatus([lagging('a')], { scope, before: null, now: 0 }) as MongoDBStatus;
    const startOf = (draft: ProblemDraft): number =>
      Date.parse(problemStatus([draft], { scope, before, now: MINUTE }).problems?.[0]?.since ?? '');
    expect([startOf(lagging('a', 'b')), startOf(lagging('b'))]).toEqual([0, MINUTE]);
  });

  test('has a code for every cause of the health', () => {
    const causes = [...OUTAGE_CAUSES, ...MEMBER_CAUSES, 'Restoring', 'RestoreFailed'];
    expect(causes.filter((cause) => codeFor('Health', cause) === undefined)).toEqual([]);
  });
});
