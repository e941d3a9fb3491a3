import { describe, expect, test } from 'vitest';
import { desired, observed, ref, requested, running, seen } from '../../../../test/support/plan/fixtures.ts';
import { statusOf } from '../../../../test/support/plan/statuses.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import type { MongoDBStatus, OperationSpec } from '../../../model/index.ts';
import type { MigrationSpec } from '../../../model/kinds/migration.ts';
import type { MigrationReport } from '../../../protocol/migration.ts';
import type { MigrationProgress } from '../../../protocol/migrationProgress.ts';
import type { DesiredUser } from '../changes/users/types.ts';
import { systemUsersHash } from '../changes/users/users.ts';
import { bypassesWriteBlock } from '../core/activity/migration.ts';
import { restoreStopsBackups } from '../core/activity/restore.ts';
import type { Step } from '../core/decisions.ts';
import { initialState } from '../core/state.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { taskOf, wantedControls } from '../external/migration/job.ts';
import { operationRefusal } from '../operations.ts';
import { plan } from '../plan.ts';
import { preview } from '../preview/preview.ts';
import { operationStatus } from '../status/operationStatus.ts';
import { applyOutcome, guard, startStep } from '../steps.ts';
import { advance } from '../updateState.ts';

const SOURCE: MigrationSpec = { secretRef: { name: 'source' } };
const FOLLOWING: MigrationProgress = {
  stage: 'following',
  feed: 'oplog',
  caughtUp: true,
  bytes: { total: 10, copied: 10, verified: 10 },
  collections: { total: 1, copied: 1, verified: 1 },
  changesApplied: 0,
  lagMillis: 0,
  windowLeftMillis: DAY,
  recopying: [],
};
const OPENED = { at: DAY, forced: false, incomplete: [], lateWrites: [], hasGap: false };
const CUTOVER = { ...ref, type: 'Cutover' } as const;
const RESTART = { ...ref, type: 'RestartMigration' } as const;

const failure = (code: string, resumable: boolean): Partial<MigrationReport> => ({
  state: 'failed',
  failure: { code, message: 'the cause', resumable },
});

const userWith = (role: string): DesiredUser => ({
  uid: role,
  name: role,
  username: role,
  db: 'admin',
  roles: [{ role, db: 'admin' }],
  passwordRef: 'secret',
  passwordFingerprint: 'print',
  deleting: false,
});

/** A running replica set whose agents report what a test tells them to. */
class Migration {
  now = DAY;
  desired: Desired = desired({ migration: SOURCE });
  state: State = running(this.desired);
  reports: Record<string, MigrationReport> = {};
  silent: readonly string[] = [];
  others: Partial<Observed> = {};

  static caughtUp(): Migration {
    const migration = new Migration();
    migration.perform();
    migration.report({ progress: FOLLOWING });
    return migration;
  }

  /** Observes, and updates the state. */
  scene(): { observed: Observed; desired: Desired; state: State; now: number } {
    const base = seen(this.state, this.desired, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
    const { paused = false, at = 0 } = this.state.restore?.expiry ?? {};
    const members = base.members.map((member) => {
      const migration = this.reports[member.name];
      const expiry = { paused, at, applied: true };
      const facts = { ...member.facts!, expiry, ...(migration && { migration }) };
      return { ...member, facts, connected: !this.silent.includes(member.name) };
    });
    const observed = { ...base, services: null, members, ...this.others };
    this.state = advance(this.state, this.desired, observed, this.now);
    return { observed, desired: this.desired, state: this.state, now: this.now };
  }

  /** Lets the planned steps succeed, and returns them as text. */
  perform(): readonly string[] {
    const { observed, desired, now } = this.scene();
    const steps: readonly Step[] = plan(observed, desired, this.state, now).act?.steps ?? [];
    for (const step of steps) {
      expect(guard(step, observed, desired, this.state, now)).toBeNull();
      const result = { usersHash: systemUsersHash({ desired, state: this.state }) };
      const started = startStep(this.state, step, 'id', now);
      this.state = applyOutcome(started, step, 'id', { kind: 'done', result }, now);
    }
    // The system users get other roles at the start and at the cutover.
    return steps
      .filter(({ kind }) => kind !== 'reconcileSystemUsers')
      .map((step) => `${step.kind} ${'user' in step ? step.user.name : 'member' in step && step.member}`);
  }

  /** Sets the report of the assigned job. */
  report(fields: Partial<MigrationReport>): void {
    const { id, member } = this.scene().state.migration!.job!;
    this.reports[member] = { id, state: 'running', closed: true, ...fields };
    this.scene();
  }

  request(spec: OperationSpec, uid = 'op-1', cancelRequested = false): void {
    this.others = { ...this.others, requests: [{ ...requested(spec), uid, cancelRequested }] };
    this.scene();
  }

  change(fields: Partial<MigrationSpec>): void {
    this.desired = { ...this.desired, migration: { ...SOURCE, ...fields } };
  }

  refusal(spec: OperationSpec): string | null {
    return operationRefusal(this.scene(), requested(spec));
  }

  get result(): string | undefined {
    return this.scene().state.ended.at(-1)?.state;
  }

  get status(): MongoDBStatus {
    return statusOf(this.scene(), this.now);
  }

  get isCaughtUp(): boolean {
    return this.status.conditions.find(({ type }) => type === 'CaughtUp')?.status === 'True';
  }

  remediesOf(code: string): readonly string[] | undefined {
    return this.status.problems
      ?.find((problem) => problem.code === code)
      ?.remedies.map(({ action }) => action);
  }
}

describe('before the cutover', () => {
  test('the plan of a new database ends in a wait for the cutover, without a refusal', () => {
    const want = desired({ migration: SOURCE });
    expect(preview(observed(), want, initialState(want), 0)).toMatchObject({
      refusals: [],
      converges: false,
    });
  });

  test('a database that has caught up does not look ready, and neither expires nor backs up', () => {
    const migration = Migration.caughtUp();
    expect(migration.isCaughtUp).toBe(true);
    expect(migration.status).toMatchObject({
      phase: 'Reconciling',
      health: { state: 'Inactive', writes: 'Unavailable' },
    });
    expect(migration.state.restore?.expiry?.paused).toBe(true);
    expect(migration.refusal({ ...ref, type: 'ResumeExpiry' })).not.toBeNull();
    expect(restoreStopsBackups(migration.state)).toBe(true);
    expect(migration.perform()).toEqual([]);
  });

  test('users wait for the write block, and those that could bypass it for the cutover', () => {
    const migration = new Migration();
    migration.others = { users: [userWith('readWrite'), userWith('root')] };
    expect(migration.perform()).toEqual(['runMigration orders-0']);
    migration.report({ closed: false });
    expect(migration.perform()).toEqual([]);
    migration.report({});
    expect(migration.perform()).toEqual(['applyUser readWrite']);
    migration.report({ state: 'succeeded', closed: false, opened: OPENED });
    expect([...migration.perform(), ...migration.perform()]).toContain('applyUser root');
  });

  test('a custom role bypasses the write block through an action or an inherited role, also in a cycle', () => {
    const role = (name: string, actions: readonly string[], ...inherits: readonly string[]) => ({
      role: name,
      db: 'admin',
      privileges: [{ actions }],
      roles: inherits.map((each) => ({ role: each, db: 'admin' })),
      authenticationRestrictions: [],
    });
    const declared = [
      role('a', ['find'], 'b'),
      role('b', [], 'a'),
      role('c', ['anyAction']),
      role('d', [], 'a', 'restore'),
    ];
    expect(declared.map((each) => bypassesWriteBlock([each], declared))).toEqual([false, false, true, true]);
  });

  test('a new limit steers the running job, and a changed Secret replaces it but keeps the copy', () => {
    const migration = Migration.caughtUp();
    const { id } = migration.state.migration!.job!;
    migration.change({ maxBytesPerSecond: '1Ki' });
    expect(migration.perform()).toEqual(['runMigration orders-0']);
    migration.report({ progress: FOLLOWING, bytesPerSecond: 1024 });
    expect([migration.perform(), migration.state.migration?.job?.id]).toEqual([[], id]);
    migration.others = { migrationSecret: 'another' };
    expect([migration.isCaughtUp, migration.perform()]).toEqual([false, ['runMigration orders-0']]);
    expect(migration.refusal(CUTOVER)).toBeNull();
  });

  test('another selection must be verified again before any cutover', () => {
    const migration = Migration.caughtUp();
    migration.change({ excludeDatabases: ['logs'] });
    expect(migration.refusal({ ...CUTOVER, force: true })).not.toBeNull();
  });

  test('the job moves away from a silent agent, and is stopped there when it returns', () => {
    const migration = Migration.caughtUp();
    migration.silent = ['orders-0'];
    expect([migration.isCaughtUp, migration.perform()]).toEqual([false, []]);
    expect(migration.remediesOf('MigrationStalled')).toBeDefined();
    migration.now += MINUTE;
    expect(migration.perform()).toEqual(['runMigration orders-1']);
    migration.silent = [];
    expect([migration.isCaughtUp, migration.perform()]).toEqual([false, ['stopMigration orders-0']]);
  });

  test('a source that one host cannot reach is tried from the next, for as long as it takes', () => {
    const migration = new Migration();
    const steps = Array.from({ length: 30 }, () => {
      migration.now += 2 * MINUTE;
      const [step] = migration.perform().filter((each) => each.startsWith('run'));
      migration.report(failure('SourceUnreachable', true));
      return step;
    });
    expect(new Set(steps)).toEqual(new Set([0, 1, 2].map((i) => `runMigration orders-${i}`)));
    expect(migration.status.blocks).toBeUndefined();
  });

  test.each([
    ['SourceHistoryLost', 'MigrationGap'],
    ['VerificationFailed', 'MigrationDiffers'],
    ['SourceReplaced', 'MigrationFailed'],
  ])('%s blocks, also after a restart of the agent, until RestartMigration', (code, problem) => {
    const migration = Migration.caughtUp();
    migration.report(failure(code, false));
    migration.reports = {};
    migration.now += HOUR;
    expect([migration.isCaughtUp, migration.perform()]).toEqual([false, []]);
    expect(migration.remediesOf(problem)).toContain('RestartMigration');
    expect(migration.refusal(CUTOVER)).not.toBeNull();
    migration.request(RESTART);
    expect([migration.perform(), migration.status.blocks]).toEqual([['runMigration orders-0'], undefined]);
  });

  test('the remedy for a rejected login names the Secret', () => {
    const migration = Migration.caughtUp();
    migration.report(failure('SourceLoginFailed', true));
    expect(JSON.stringify(migration.status)).toContain('the connection string in Secret source');
  });

  test('a copy that was found to differ cannot be forced', () => {
    const migration = Migration.caughtUp();
    migration.report(failure('VerificationFailed', false));
    expect(migration.refusal({ ...CUTOVER, force: true })).not.toBeNull();
  });

  test('a source without a feed that is still written is the stated reason for a repeated copy', () => {
    const migration = Migration.caughtUp();
    migration.report({ progress: { ...FOLLOWING, stage: 'copying', feed: 'none', recopying: ['shop.a'] } });
    expect(migration.status.migration?.message).toMatch(/shop\.a again.*writes on the source stop/);
  });

  test("it warns once half of the source's oplog is needed", () => {
    const migration = Migration.caughtUp();
    const warnsAt = (lagMillis: number): boolean => {
      migration.report({ progress: { ...FOLLOWING, lagMillis, windowLeftMillis: DAY - lagMillis } });
      return migration.remediesOf('SourceOplogRunningOut') !== undefined;
    };
    expect([warnsAt(11 * HOUR), warnsAt(13 * HOUR)]).toEqual([false, true]);
  });

  test('a removed spec.migration blocks, and stops the job', () => {
    const removed = Migration.caughtUp();
    removed.desired = desired();
    expect(removed.perform()).toEqual(['stopMigration orders-0']);
    expect(removed.remediesOf('MigrationFailed')).toEqual(['EditSpec', 'DeleteDatabase']);
  });

  test('spec.migration starts nothing in a database that was created without it', () => {
    const migration = new Migration();
    migration.state = running(desired());
    expect([migration.perform(), migration.status.phase]).toEqual([[], 'Ready']);
    expect(migration.refusal(RESTART)).not.toBeNull();
  });
});

describe('the cutover', () => {
  test('it is sent with the time that is left, and succeeds when the target is open', () => {
    const migration = Migration.caughtUp();
    migration.request({ ...CUTOVER, timeout: '1m' });
    migration.now += 10 * SECOND;
    expect(wantedControls(migration.scene()).cutover).toMatchObject({
      id: 'op-1',
      timeoutMillis: 50 * SECOND,
    });
    expect(migration.perform()).toEqual(['runMigration orders-0']);
    migration.report({
      progress: { ...FOLLOWING, stage: 'cuttingOver' },
      cutover: { id: 'op-1', ended: false },
    });
    migration.now += HOUR;
    expect([migration.result, migration.refusal(RESTART) === null]).toEqual([undefined, false]);
    migration.report({ state: 'succeeded', closed: false, opened: OPENED });
    expect(migration.result).toBe('Succeeded');
    expect([migration.state.restore?.expiry?.paused, restoreStopsBackups(migration.state)]).toEqual([
      false,
      false,
    ]);
    expect([taskOf(migration.state), migration.perform()]).toEqual(['watch', ['runMigration orders-0']]);
    expect(migration.status.phase).toBe('Ready');
  });

  test('one that gave up names the writers, and can be tried again', () => {
    const migration = Migration.caughtUp();
    migration.request(CUTOVER);
    const clients = ['idle', 'checkout'].map((application, i) => ({
      address: 'a',
      application,
      writing: i > 0,
    }));
    const sourceWrites = { writes: [], inProgress: 1, clients };
    migration.report({ progress: FOLLOWING, cutover: { id: 'op-1', ended: true, sourceWrites } });
    expect(migration.state.ended).toMatchObject([
      { state: 'Failed', message: expect.stringContaining('checkout') },
    ]);
    expect(migration.state.ended[0]?.message).not.toContain('idle');
    migration.request(CUTOVER, 'op-2');
    expect(migration.perform()).toEqual(['runMigration orders-0']);
  });

  test('one that gave up keeps the error that held it up', () => {
    const migration = Migration.caughtUp();
    migration.request(CUTOVER);
    migration.report({ progress: FOLLOWING, cutover: { id: 'op-1', ended: true, error: 'no majority' } });
    expect(migration.state.ended[0]?.message).toContain('no majority');
  });

  test('its result names the index builds that it has not waited for', () => {
    const migration = Migration.caughtUp();
    migration.request(CUTOVER);
    const risks = { writes: [], inProgress: 0, clients: [], indexBuilds: ['k_1 of shop.orders'] };
    migration.report({ state: 'succeeded', closed: false, opened: { ...OPENED, risks } });
    migration.now += HOUR;
    expect(migration.result).toBe('Succeeded');
    expect(migration.state.ended[0]?.message).toContain('k_1 of shop.orders');
  });

  test.each([
    [{}, true],
    [{ waitForClients: false }, undefined],
    [{ force: true }, undefined],
  ])('with %j, the agent is asked to wait for clients: %s', (fields, waits) => {
    const migration = Migration.caughtUp();
    migration.request({ ...CUTOVER, ...fields });
    expect(wantedControls(migration.scene()).cutover?.waitsForClients).toBe(waits);
  });

  test('it is cancelled only when an agent confirms that the target is closed', () => {
    const migration = Migration.caughtUp();
    migration.request(CUTOVER);
    migration.report({ progress: FOLLOWING, cutover: { id: 'op-1', ended: false } });
    migration.request(CUTOVER, 'op-1', true);
    expect([migration.result, migration.perform()]).toEqual([undefined, ['runMigration orders-0']]);
    // Otherwise `belay cancel` would report a refusal.
    const scene = migration.scene();
    const status = operationStatus(scene.observed.requests[0]!, {
      ...scene,
      plan: plan(scene.observed, scene.desired, scene.state, scene.now),
    });
    expect(status).toMatchObject({ state: 'Running', cancelRequested: true, cancellable: true });
    migration.report({ closed: false });
    expect(migration.result).toBeUndefined();
    migration.report({});
    expect(migration.result).toBe('Cancelled');
  });

  test('it ends although no agent reports', () => {
    const migration = Migration.caughtUp();
    migration.request(CUTOVER);
    migration.silent = ['orders-0', 'orders-1', 'orders-2'];
    migration.now += 7 * MINUTE;
    expect(migration.result).toBe('Failed');
  });

  test('after a gap, only a forced one runs', () => {
    const migration = Migration.caughtUp();
    migration.report(failure('SourceHistoryLost', false));
    migration.request({ ...CUTOVER, force: true });
    expect([taskOf(migration.state), migration.perform()]).toEqual(['watch', ['runMigration orders-0']]);
    migration.report({ closed: false, opened: { ...OPENED, forced: true } });
    expect(migration.result).toBe('Succeeded');
  });
});

describe('after the cutover', () => {
  test('a restored state learns of it from any job, even while it is paused', () => {
    const migration = Migration.caughtUp();
    migration.desired = { ...migration.desired, paused: true };
    migration.reports = { 'orders-2': { id: 'unknown', state: 'running', closed: false, opened: OPENED } };
    expect(migration.status.migration?.stage).toBe('Finished');
    expect(migration.refusal(RESTART)).not.toBeNull();
  });

  test('late writes are reported, also without an agent, until spec.migration is removed', () => {
    const migration = Migration.caughtUp();
    migration.report({ state: 'succeeded', closed: false, opened: OPENED });
    const lateWrites = [{ namespace: 'shop.orders', count: 2, ids: ['7'] }];
    migration.report({ closed: false, watching: true, opened: { ...OPENED, lateWrites } });
    migration.silent = ['orders-0'];
    expect(migration.status.migration?.lateWrites).toMatchObject({ count: 2, samples: [{ id: '7' }] });
    expect(migration.remediesOf('LateWrites')).toBeDefined();
    expect(migration.remediesOf('LateWritesUnknown')).toBeDefined();
    migration.silent = [];
    migration.desired = desired();
    expect(migration.perform()).toEqual(['stopMigration orders-0']);
    expect([migration.status.migration, migration.remediesOf('LateWrites')]).toEqual([undefined, undefined]);
  });
});
