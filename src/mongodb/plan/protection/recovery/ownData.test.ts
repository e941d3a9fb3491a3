import { expect, test } from 'vitest';
import { admitted } from '../../../../../test/support/effects/rig.ts';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { desired, host, observed } from '../../../../../test/support/plan/fixtures.ts';
import type { Outcome } from '../../../../base/result.ts';
import { HOUR } from '../../../../base/units.ts';
import type { MongoDBSpec } from '../../../../model/index.ts';
import { AFTER_START, FIND_EARLIER_DATA_ANNOTATION } from '../../../../model/kinds/storageSource.ts';
import { awaitsCutover } from '../../core/activity/migration.ts';
import type { StepResult } from '../../core/decisions.ts';
import { initialState } from '../../core/state.ts';
import type { Desired, State } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { desiredFrom } from '../../spec/desired.ts';
import { applyOutcome, startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';
import { searchSteps } from '../backup/catalog/missingData.ts';
import { catalogProblems } from '../backup/catalog/problems.ts';
import { withRestore } from '../restore/state.ts';

const OWN = { ownData: { storage: 'main' } };
const SOURCE = { backup: 'nightly', oplogPosition: '1700000000:4' };
const SEARCH = { kind: 'findOwnData' } as const;
const world = observed({ hosts: [host('db1'), host('db2'), host('db3')] });

const planOf = (state: State, want: Desired = desired(OWN)) =>
  plan(world, want, advance(state, want, world, 0), 0);
const searched = (outcome: Outcome<StepResult>, want = desired(OWN)): State =>
  applyOutcome(startStep(initialState(want), SEARCH, 'id', 0), SEARCH, 'id', outcome, 0);
const FAILED = { kind: 'failed', code: 'Unreachable', message: 'no route', retry: 'later' } as const;

test('the search comes before everything else, and an empty storage lets the creation begin', () => {
  expect(planOf(initialState(desired(OWN))).act?.steps).toEqual([SEARCH]);
  const state = searched({ kind: 'done', result: {} });
  expect(state.restore).toBeUndefined();
  expect(planOf(state).act?.steps).toMatchObject([{ kind: 'ensureCredentials' }]);
});

test('nothing is created while the search fails, until the field is removed', () => {
  const state = searched(FAILED);
  expect(planOf(state)).toMatchObject({
    act: null,
    blocks: [{ by: 'DataSourceUnavailable', detail: expect.stringContaining('no route') }],
  });
  expect(planOf(state, desired()).act?.steps).toMatchObject([{ kind: 'ensureCredentials' }]);
});

test('no backup is advised before the search has ended', () => {
  const db = new BackupFixture();
  const codes = () => catalogProblems(db.scene(), false).map(({ code }) => code);
  expect(codes()).toContain('NoBackup');
  db.desired = { ...db.desired, ...OWN };
  db.state = { ...db.state, searchesOwnData: true };
  expect(codes()).not.toContain('NoBackup');
});

test('earlier data takes precedence over a migration, which runs only without it', () => {
  const want = desired({ ...OWN, migration: { secretRef: { name: 'source' } } });
  const state = searched({ kind: 'done', result: { dataSource: SOURCE } }, want);
  expect(state.restore).toEqual({ initialRestore: 'pending', dataSource: SOURCE });
  expect(awaitsCutover(state)).toBe(false);
  expect(awaitsCutover(searched({ kind: 'done', result: {} }, want))).toBe(true);
});

test('adding the field to a running database changes nothing', () => {
  const db = new BackupFixture();
  db.desired = { ...db.desired, ...OWN };
  expect(db.plan().blocks).toEqual([]);
  expect(db.steps()).not.toContainEqual(SEARCH);
  expect(db.state.restore?.initialRestore).toBeUndefined();
});

test('a failed restore of the source is repeated once after each change of its storage', () => {
  const db = new BackupFixture();
  const { backup } = db.scene().observed;
  db.state = withRestore(db.state, {
    initialRestore: 'queued',
    dataSource: SOURCE,
    cloneAttempt: { number: 1, sourceRevision: 'wrong' },
    hold: { reason: 'RestoreFailed', message: 'wrong password', namespaces: [] },
  });
  const attemptsWith = (sourceRevision: string) => {
    db.observed = { backup: { ...backup!, sourceRevision } };
    return db.perform().flatMap((step) => (step.kind === 'queueClone' ? step.attempt?.number : []));
  };
  expect(['wrong', 'corrected', 'corrected'].map(attemptsWith)).toEqual([[], [2], []]);
});

test('each history is offered as a restore, before an empty start', () => {
  const point = (backup: string) => ({
    directory: `default/${backup}`,
    backup,
    time: 0,
    replaysOplog: false,
  });
  const state = searched({
    kind: 'done',
    result: { obstacle: 'several', recoveryPoints: ['a', 'b'].map(point) },
  });
  expect(planOf(state)).toMatchObject({
    act: null,
    blocks: [
      {
        advice: [
          { action: 'RestoreBackup', backup: 'a' },
          { action: 'RestoreBackup', backup: 'b' },
          { action: 'AcceptDataLoss' },
        ],
      },
    ],
  });
  const named = desired({ clone: SOURCE });
  expect(advance(state, named, world, 0).restore?.initialRestore).toBe('pending');
});

test('a failed restore of the source is repeated after an edit of the spec, and another storage is searched first', () => {
  const db = new BackupFixture();
  db.observed = { backup: { ...db.scene().observed.backup!, sourceRevision: 'same' } };
  db.state = withRestore(db.state, {
    ...{ initialRestore: 'queued', dataSource: SOURCE, searchedStorage: 'old' },
    cloneAttempt: { number: 1, sourceRevision: 'same', generation: db.desired.generation },
    hold: { reason: 'RestoreFailed', message: 'out of memory', namespaces: [] },
  });
  const kinds = () => db.steps().map(({ kind }) => kind);
  expect(kinds()).not.toContain('queueClone');
  db.desired = { ...db.desired, generation: db.desired.generation + 1 };
  expect(kinds()).toContain('queueClone');
  db.desired = { ...db.desired, ...OWN };
  expect(kinds()).toEqual(['findOwnData']);
});

test('after an empty start, each new place is searched, and later the same place again', () => {
  const db = new BackupFixture();
  db.state = { ...db.state, earlierData: {} };
  const searches = () => db.perform(searchSteps(db.scene())).length;
  expect([searches(), searches()]).toEqual([1, 0]);
  db.storage = { location: '/corrected/orders' };
  expect([searches(), searches()]).toEqual([1, 0]);
  expect(db.state.emptyStart?.searched).toContain('/corrected');
  db.desired = { ...db.desired, ...OWN };
  db.now += HOUR;
  expect([searches(), searches()]).toEqual([1, 0]);
});

const BACKUP = { backup: { storage: 'main', recoveryWindow: '14d' } };
const desiredOf = (spec: object, annotations = {}): Desired =>
  desiredFrom({
    metadata: { ...desired(), deletionTimestamp: null, annotations },
    spec: admitted('MongoDB', 'orders', { type: 'ReplicaSet', members: 3, ...spec }) as MongoDBSpec,
  });

test('a backup section is enough for the search, unless a user has just chosen the data', () => {
  const searches = (spec: object, annotations = {}) =>
    initialState(desiredOf(spec, annotations)).searchesOwnData === true;
  expect(searches(BACKUP)).toBe(true);
  expect(searches({})).toBe(false);
  expect(searches({ backup: { ...BACKUP.backup, enabled: false } })).toBe(false);
  expect(searches({ ...BACKUP, dataSource: { backup: 'nightly' } })).toBe(true);
  expect(searches({ ...BACKUP, platform: 'zerops' })).toBe(true);
  const recovered = { [FIND_EARLIER_DATA_ANNOTATION]: 'true' };
  expect(searches({ ...BACKUP, dataSource: { backup: 'nightly' } }, recovered)).toBe(false);
  expect(searches(BACKUP, { [FIND_EARLIER_DATA_ANNOTATION]: AFTER_START })).toBe(false);
});

test('AcceptDataLoss waits for the search, and an unread storage is still searched after the start', () => {
  const want = desired({ ownData: { storage: 'main', needsChoice: true } });
  const spec = { type: 'AcceptDataLoss', mongodbResourceRef: { name: 'orders' } } as const;
  const asked = {
    ...world,
    requests: [{ uid: 'u', name: 'accept', createdAt: 0, cancelRequested: false, spec }],
  };
  const accepted = (state: State): State => advance(state, want, asked, 0);
  expect(accepted(initialState(want)).searchesOwnData).toBe(true);

  const afterChoice = accepted(searched({ kind: 'done', result: { obstacle: 'nightly' } }, want));
  expect(afterChoice.backupPrefix).toMatch(/-continued$/);
  const afterFailure = accepted(searched(FAILED, want));
  expect([afterChoice.earlierData, afterFailure.earlierData]).toEqual([undefined, {}]);
  for (const state of [afterChoice, afterFailure])
    expect(planOf(state, want).act?.steps).toMatchObject([{ kind: 'ensureCredentials' }]);
});
