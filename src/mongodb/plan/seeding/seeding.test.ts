import { describe, expect, test } from 'vitest';
import { desired, host, running, seen } from '../../../../test/support/plan/fixtures.ts';
import { GIB, MINUTE } from '../../../base/units.ts';
import type { MemberFacts, ProcessFacts } from '../../../protocol/facts.ts';
import { findView } from '../core/cluster.ts';
import type { Step } from '../core/decisions.ts';
import { views } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type Model, updateDatabases, updateFacts } from '../core/prediction/model.ts';
import { memberOf, withMember } from '../core/state.ts';
import { memberHost } from '../core/topology.ts';
import type { Desired, MemberState } from '../core/types.ts';
import { planSequential } from '../plan.ts';
import { perform, preview } from '../preview/preview.ts';
import { expiredBackups } from '../protection/backup/catalog/retention.ts';
import type { BackupRequest } from '../protection/backup/types.ts';
import { nextEpoch } from '../protection/restore/memberData.ts';
import { guard, startStep } from '../steps.ts';
import { advance } from '../updateState.ts';

const NEW = 'orders-3';
const TAKEN = new Date(MINUTE).toISOString();
const FILES = {
  id: 'abc',
  path: '/data',
  member: 'orders-1',
  restoredBytes: 2 * GIB,
  addedBytes: 1,
  lockedMillis: 1,
};

const sourceWith = (set: object): BackupRequest['status'] => ({
  source: {
    uid: 'uid',
    name: 'orders',
    type: 'ReplicaSet',
    replicaSets: [{ name: 'orders', role: 'replicaSet', ...set }],
  },
});

/** A replica set that gets a fourth member. */
class ScaleUp {
  model: Model;
  now = 100 * MINUTE;

  constructor(status: BackupRequest['status'] = {}, initialSync: Desired['initialSync'] = 'Auto') {
    const state = running(desired());
    const snapshot: BackupRequest = {
      uid: 'daily',
      name: 'daily',
      createdAt: 0,
      spec: { mongodbResourceRef: { name: 'orders' }, type: 'snapshot', expireAfter: '1h' },
      status: {
        ...{ state: 'Succeeded', storage: 'main', prefix: state.backupPrefix, pbmName: 'snapshot-1' },
        ...{ startedAt: TAKEN, restoreTo: TAKEN, finishedAt: TAKEN, snapshot: FILES },
        ...{ mongodbVersion: '8.0.4', featureCompatibilityVersion: '8.0', ...sourceWith({}), ...status },
      },
      cancelRequested: false,
      deleting: false,
      neededBy: null,
    };
    const backup = {
      backups: [snapshot],
      storages: new Map(),
      caPem: '',
      simulatedHosts: [],
      waitingTask: null,
    };
    const healthy = seen(state, desired(), ['PRIMARY', 'SECONDARY', 'SECONDARY']);
    const observed = { ...healthy, hosts: [...healthy.hosts, host('spare')], backup };
    this.model = { state, observed, desired: desired({ initialSync }, 4) };
  }

  input(): PlannerInput {
    const { observed, desired } = this.model;
    const state = advance(this.model.state, desired, observed, this.now);
    this.model = { ...this.model, state };
    return { ...this.model, now: this.now, all: views(state, observed) };
  }

  next(): Step | undefined {
    return planSequential(this.input()).act?.steps[0];
  }

  /** Performs the steps up to and including one of this kind. */
  through(kind: Step['kind']): this {
    for (let round = 0; round < 20; round++, this.now += 1000) {
      const step = this.next();
      this.model = perform(this.model, step ? [step] : [], this.now);
      if (step?.kind === kind) return this;
    }
    throw new Error(`${kind} was not planned`);
  }

  reports(facts: Partial<MemberFacts>): this {
    this.model = updateFacts(this.model, NEW, () => facts);
    return this;
  }

  /** Changes what the primary reports. */
  primary(change: Parameters<typeof updateDatabases>[2]): void {
    this.model = updateDatabases(this.model, [{ name: 'orders-0' }], change);
  }

  get member(): MemberState {
    return memberOf(this.input().state, NEW) as MemberState;
  }

  get row(): unknown {
    return findView(this.model, 'orders-0')?.database?.config?.members[3];
  }
}

describe('the method', () => {
  test.each<[string, BackupRequest['status']]>([
    ['is smaller than', { snapshot: { ...FILES, restoredBytes: GIB - 1 } }],
    ['was taken with MongoDB 7.0.34', { mongodbVersion: '7.0.34' }],
    ['has feature compatibility version 7.0', { featureCompatibilityVersion: '7.0' }],
    [
      'needs security.enableEncryption: true',
      sourceWith({ fileLayout: { 'security.enableEncryption': 'true' } }),
    ],
    ['does not contain orders', sourceWith({ name: 'other' })],
    ['has no usable snapshot', { prefix: 'earlier' }],
    ['has no usable snapshot', { problem: { reason: 'Inconsistent', message: '' } }],
  ])('is initial sync, and the plan says "%s"', (reason, status) => {
    expect(new ScaleUp(status).through('publish').next()).toMatchObject({
      change: expect.stringContaining(reason),
    });
  });

  test("is initial sync if the primary's oplog begins after the snapshot", () => {
    const run = new ScaleUp().through('publish');
    run.primary(() => ({ oplogStart: 2 * MINUTE }));
    expect(run.member.initialSync?.reason).toContain('take a snapshot first');
  });

  test.each([
    ['Auto', NEW, 'Logical'],
    ['Auto', 'orders-1', 'Snapshot'],
    ['Snapshot', NEW, 'Snapshot'],
  ] as const)('of a resync with %s and the files of %s is %s', (initialSync, member, method) => {
    const run = new ScaleUp({ snapshot: { ...FILES, member } }, initialSync).through('publish');
    const resync = { id: 'uid', phase: 'syncing', discardData: false } as const;
    run.model = { ...run.model, state: withMember(run.model.state, NEW, { resync }) };
    expect(run.member.initialSync?.method).toBe(method);
  });

  test('is initial sync after a restore', () => {
    const run = new ScaleUp().through('publish');
    run.model = {
      ...run.model,
      state: { ...run.model.state, restore: { ended: [], restoredAt: 2 * MINUTE } },
    };
    expect(run.member.initialSync?.reason).toContain('predates the last restore');
  });

  test.each([
    [null, undefined],
    [true, 'reconfig'],
    [false, 'downloadSnapshot'],
  ])('is chosen only for a member that is known to be empty: usersExist %s', (usersExist, kind) => {
    const run = new ScaleUp().through('publish');
    run.model = updateDatabases(run.model, [{ name: NEW }], () => ({ usersExist }));
    expect(run.next()?.kind).toBe(kind);
  });
});

test('a member that looks caught up stays hidden and without a vote until it has applied the mark', () => {
  const run = new ScaleUp().through('confirmSeed');
  expect(run.row).toMatchObject({ votes: 0, hidden: true });
  expect(run.through('reconfig').row).toMatchObject({ votes: 1, hidden: false });
});

test('a download holds its snapshot and its directory number, and a plan continues past it', () => {
  const run = new ScaleUp().through('publish');
  const step = run.next() as Step;
  run.model = { ...run.model, state: startStep(run.model.state, step, 'id', run.now) };
  const { observed, desired, state, now } = run.input();
  expect(expiredBackups(run.input())).toEqual([]);
  expect(nextEpoch(run.input())).toBeGreaterThan(run.member.seed?.directory ?? Number.NaN);
  expect(preview(observed, desired, state, now)).toMatchObject({
    waits: [{ on: 'Seeding' }],
    converges: true,
  });
  expect(expiredBackups(run.through('startOnSnapshot').input())).toHaveLength(1);
});

test('a member that a user has made a voter does not start on the files', () => {
  const run = new ScaleUp().through('downloadSnapshot');
  const step = run.next() as Step;
  const row = { _id: 3, host: memberHost(run.member) ?? '', votes: 1, priority: 1 } as const;
  run.primary(({ config }) => ({ config: config && { ...config, members: [...config.members, row] } }));
  const { observed, desired, state } = run.model;
  expect([step.kind, guard(step, observed, desired, state, run.now)]).toEqual([
    'startOnSnapshot',
    expect.anything(),
  ]);
  expect(run.member.seed).toBeUndefined();
});

describe('the fallback', () => {
  const exit = (exitCode: number | null, signal: string | null): Partial<MemberFacts> => {
    const process: ProcessFacts = {
      kind: 'exited',
      since: 0,
      exitCode,
      signal,
      failures: 1,
      nextStartAt: 1,
      message: '',
    };
    return { process, database: null };
  };

  test.each([
    [14, null, 'discardSeed'],
    [null, 'SIGABRT', 'discardSeed'],
    [null, 'SIGKILL', undefined],
    [48, null, undefined],
  ])('after exit code %s and signal %s is %s', (code, signal, kind) => {
    expect(new ScaleUp().through('markOplog').reports(exit(code, signal)).next()?.kind).toBe(kind);
  });

  test('happens once', () => {
    const run = new ScaleUp().through('startOnSnapshot').reports(exit(14, null)).through('discardSeed');
    expect(run.next()).toMatchObject({ change: expect.stringContaining('by initial sync: mongod failed') });
  });

  test.each([
    [1, 'Logical'],
    [0.9, 'Snapshot'],
  ])('with a lag that grows by %s s each second, the method after an hour is %s', (growth, method) => {
    const run = new ScaleUp().through('markOplog');
    for (let minute = 1; minute <= 60; minute++, run.now += MINUTE) {
      const lagMillis = growth * minute * MINUTE;
      run.primary(({ peers }) => ({
        peers: peers.map((peer) => (peer.id === 3 ? { ...peer, lagMillis } : peer)),
      }));
      run.input();
    }
    expect(run.member.initialSync?.method).toBe(method);
  });

  test('can be requested', () => {
    const run = new ScaleUp().through('markOplog');
    run.model = { ...run.model, desired: { ...run.model.desired, initialSync: 'Logical' } };
    expect(run.next()?.kind).toBe('discardSeed');
  });
});
