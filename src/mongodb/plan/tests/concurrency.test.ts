/** Confronts each kind of work with every other, and compares what its planner does with `protocol/concurrency.ts`. */

import { describe, expect, test } from 'vitest';
import {
  ACTIVITIES,
  type Change,
  inFacts,
  inLastMember,
  inObserved,
  inState,
  running,
  withInput,
} from '../../../../test/support/plan/activities.ts';
import { Archived } from '../../../../test/support/plan/archived.ts';
import { desired, host, observed, ref, requested, sharded } from '../../../../test/support/plan/fixtures.ts';
import { Proving } from '../../../../test/support/plan/proving.ts';
import { RehearsalFixture } from '../../../../test/support/plan/rehearsals.ts';
import { GIB, HOUR } from '../../../base/units.ts';
import {
  type ActivityKind,
  FAMILIES,
  type Family,
  isOperation,
  meet,
  type OperationKind,
  WORKS,
  type Work,
} from '../../../protocol/concurrency.ts';
import { planCompaction, planCompactionStop } from '../changes/compaction/planner.ts';
import { slowDiskSuccessor } from '../changes/rollout/slowDisk.ts';
import { removalDecisions } from '../changes/shardRemoval/planner.ts';
import { withLeavingShards } from '../core/activity/shardRemoval.ts';
import { workUnderWay } from '../core/activity/underWay.ts';
import type { Plan } from '../core/decisions.ts';
import type { OperationRequest } from '../core/operations/types.ts';
import { type PlannerInput, withViews } from '../core/planner.ts';
import { initialState } from '../core/state.ts';
import type { Desired } from '../core/types.ts';
import { updateScale } from '../lifecycle/membership/scale.ts';
import { operationRefusal, operationWait, updateOperations } from '../operations.ts';
import { patchObstacle } from '../patches/preparation.ts';
import { detailedPreview } from '../preview/preview.ts';
import { planBackups } from '../protection/backup/plan.ts';
import { trackCollectionRestores } from '../protection/collectionRestore/progress.ts';
import { trackProofs } from '../protection/proof/progress.ts';
import { trackRehearsals } from '../protection/rehearsal/progress.ts';
import { acceptRestore } from '../protection/restore/accept.ts';
import { restoreObstacle } from '../protection/restore/queue.ts';
import { sourceOf } from '../protection/restore/source.ts';
import { switchData } from '../protection/restore/switch.ts';
import type { RestoreRequest, RestoreSource } from '../protection/restore/types.ts';
import { updateRepairs } from '../repair/update.ts';
import { chooseMethod } from '../seeding/method.ts';
import { definitionOf, startStep } from '../steps.ts';

const KINDS = Object.keys(ACTIVITIES) as ActivityKind[];
const NO_PLAN: Plan = { act: null, waits: [], blocks: [], converged: true };
const ROOMY = inFacts({ recoveries: [], volume: { id: 'v', totalBytes: 99 * GIB, freeBytes: 90 * GIB } });

/** A healthy replica set with a snapshot that no proof has tested yet. */
const SET = ROOMY(inState(() => ({ proofs: undefined }))(new Proving().scene()));
const SNAPSHOT = sourceOf(
  { namespace: 'default', name: 'a' },
  SET.observed.backup!.backups[0]!,
) as RestoreSource;

type Start = 'runs' | 'waits' | 'defers' | 'refused';

interface Probe {
  /** The work is about to begin. */
  readonly ready: PlannerInput;
  readonly start: (input: PlannerInput) => Start;
  /** The work is running, and whether it is then cancelled. */
  readonly stop?: { readonly begun: PlannerInput; readonly isStopped: (input: PlannerInput) => boolean };
  /** The family for which the work has a queue of its own. */
  readonly own?: Family;
  /** The work that it waits for through a condition on single members, which the table leaves to it. */
  readonly except?: readonly ActivityKind[];
}

/** Changes to the other members of the replica set. */
const PEERS = ['Rollout', 'Scaling'] as const;

const waitsUnless = (begins: unknown): Start => (begins ? 'runs' : 'waits');

function withinLimit(input: PlannerInput, begins: (input: PlannerInput) => boolean): Start {
  if (begins(input)) return 'runs';
  return begins({ ...input, now: input.now + 2 * HOUR }) ? 'defers' : 'waits';
}

/** Where an operation has its own reason to wait or to fail, only a message about other work counts. */
function operation(spec: object, prepare: Change = (input) => input): Probe {
  const request = requested({ ...ref, ...spec } as OperationRequest['spec']);
  const ready = prepare(inObserved(() => ({ requests: [request] }))(SET));
  const hasOwnWait = operationWait(ready, request) !== null;
  const names = (input: PlannerInput, message: string | null): boolean =>
    workUnderWay(input).some(
      ({ text, name }) => message === text || message?.startsWith(`waiting for ${name} `),
    );
  return {
    ready,
    start: (input) => {
      if (names(input, operationRefusal(input, request))) return 'refused';
      const wait = operationWait(input, request);
      return waitsUnless(wait === null || (hasOwnWait && !names(input, wait)));
    },
  };
}

const onPlatform =
  (platform: Desired['platform']): Change =>
  (input) =>
    withInput(input, { desired: { ...input.desired, platform } });

const plain = (type: string): Probe => operation({ type });
const onMember = (type: string, prepare?: Change): Probe => ({
  ...operation({ type, member: 'orders-2', avoidHosts: [], directory: '/disk' }, prepare),
  ...((type === 'Replace' || type === 'Move' || type === 'Resync') && !prepare && { except: PEERS }),
});

function restore(switches: boolean): Probe {
  const request: RestoreRequest = {
    uid: 'r',
    name: 'back',
    source: SNAPSHOT,
    time: null,
    namespaces: [],
    createdAt: SET.now,
  };
  const accepted = { ...request, source: SNAPSHOT, switches, keeps: 'nothing' } as const;
  return {
    ready: SET,
    own: 'QueuedRestore',
    start: (input) =>
      acceptRestore(input, request).ok
        ? withinLimit(input, (later) => restoreObstacle(later, accepted) === null)
        : 'refused',
  };
}

/** Work that a state update begins and ends. */
function tracked(
  own: Family,
  ready: PlannerInput,
  track: (input: PlannerInput) => PlannerInput['state'],
  queueOf: (state: PlannerInput['state']) => { active?: unknown; ended?: readonly unknown[] } | undefined,
): Probe {
  return {
    ready,
    own,
    start: (input) => {
      const { active, ended = [] } = queueOf(track(input)) ?? {};
      return ended.length > 0 ? 'refused' : waitsUnless(active);
    },
    stop: {
      begun: withInput(ready, { state: track(ready) }),
      isStopped: (input) => !queueOf(track(input))?.active,
    },
  };
}

function compaction(): Probe {
  const request = requested({ ...ref, type: 'Compact', collections: [] });
  const asked = inObserved(() => ({ requests: [request] }))(SET);
  const ready = withInput(asked, { state: updateOperations(asked) });
  const kindsOf = (input: PlannerInput) => {
    const act = planCompaction(input)?.decisions.find((decision) => decision.kind === 'act') ?? null;
    return planCompactionStop(input, { ...NO_PLAN, act }, definitionOf).act?.steps ?? [];
  };
  const [step] = kindsOf(ready);
  const report = {
    id: `${request.uid}/0`,
    state: 'running',
    message: '',
    found: [],
    freedBytes: 0,
    largest: [],
    unusedBytes: 0,
  } as const;
  const begun = inFacts(
    { compaction: report },
    'orders-1',
  )(withInput(ready, { state: startStep(ready.state, step!, 's', ready.now) }));
  return {
    ready,
    start: (input) => waitsUnless(kindsOf(input).length > 0),
    stop: { begun, isStopped: (input) => kindsOf(input).some(({ kind }) => kind === 'stopCompaction') },
  };
}

function backup(): Probe {
  const fixture = new Archived();
  fixture.perform();
  fixture.add('next', 'Waiting', { type: 'snapshot', schedule: '@base' });
  const ready = fixture.scene();
  const stepsOf = (input: PlannerInput, plan = NO_PLAN) =>
    planBackups({ ...input, definitionOf }, plan).backup?.steps ?? [];
  const job = stepsOf(ready).find(({ kind }) => kind === 'pbmJob');
  const restart: Plan = {
    ...NO_PLAN,
    act: {
      kind: 'act',
      because: 'RestartRequested',
      detail: '',
      steps: [{ kind: 'stepDown', member: 'orders-0', replicaSet: 'orders' } as never],
    },
  };
  const waitedLong = inObserved(({ backup }) => ({
    backup: {
      ...backup,
      backups: backup?.backups.map((each) => ({ ...each, createdAt: each.createdAt - 2 * HOUR })),
    },
  }));
  const begins = (input: PlannerInput): boolean => stepsOf(input).some(({ kind }) => kind === 'pbmJob');
  return {
    // A drain holds up backups only between its moves.
    ready: inObserved(() => ({ drain: { problem: 'no report yet' } }))(ready),
    own: 'Backup',
    except: ['BackupsOnlyAdoption'],
    start: (input) => (begins(input) ? 'runs' : begins(waitedLong(input)) ? 'defers' : 'waits'),
    stop: {
      begun: withInput(ready, { state: startStep(ready.state, job!, 's', ready.now) }),
      isStopped: (input) => stepsOf(input, restart).some(({ kind }) => kind === 'cancelBackup'),
    },
  };
}

const THREE = sharded({}, { shards: 3 });
const CLUSTER = detailedPreview(
  observed({ hosts: [host('db1', { executables: { mongod: [THREE.version], mongos: [THREE.version] } })] }),
  THREE,
  initialState(THREE),
  0,
);

function shardRemoval(step: string, draining: boolean, databases: readonly object[] = []): Probe {
  const state = { ...CLUSTER.state, ...(draining && { drainingShards: ['events-s2'] }) };
  const facts = {
    shards: ['events-s0', 'events-s1', 'events-s2'].map((name) => ({
      name,
      draining: draining && name === 'events-s2',
    })),
    ...{ diskBytes: 0, chunks: 0, collectionCount: 0, databaseCount: databases.length, databases },
    ...{ zones: [], jumbo: [], unbalanced: [], unregistered: [], collections: [] },
  };
  const wanted = withLeavingShards(
    { ...THREE, sharded: { ...THREE.sharded!, shardCount: 2, keptShards: 2 } },
    state,
  );
  return {
    ready: inObserved(() => ({ drain: { facts } }))(
      withViews({ state, desired: wanted, observed: CLUSTER.observed, now: HOUR }),
    ),
    own: 'ShardRemoval',
    start: (input) =>
      waitsUnless(
        removalDecisions(input).some((each) => each.kind === 'act' && each.steps[0]?.kind === step),
      ),
  };
}

const { backup: _, ...WITHOUT_BACKUPS } = SET.desired;

/** The agent takes the snapshot's lock, so no planner reads that row. */
const PROBES: Readonly<Record<Exclude<Work, 'SnapshotLock'>, () => Probe>> = {
  Restart: () => operation({ type: 'Restart', members: [] }),
  Kill: () => operation({ type: 'Restart', members: ['orders-2'] }, inLastMember({ stuckSince: 0 })),
  RotateTLS: () => plain('RotateTLS'),
  RotateUsers: () => operation({ type: 'RotateUsers', users: [] }),
  RotateKeyfile: () => plain('RotateKeyfile'),
  RaiseFCV: () => plain('RaiseFCV'),
  Compact: () => operation({ type: 'Compact', collections: [] }),
  StartBalancer: () => plain('StartBalancer'),
  StopBalancer: () => plain('StopBalancer'),
  MoveData: () => onMember('MoveData'),
  MoveDataAgain: () => onMember('MoveData', inFacts({ dataMove: { id: 'a', state: 'switched' } as never })),
  Resync: () => onMember('Resync'),
  Replace: () => onMember('Replace'),
  ReplaceVolume: () => ({ ...onMember('Replace', onPlatform('kubernetes')), except: PEERS }),
  Move: () => onMember('Move'),
  Repair: () => onMember('Resync', inLastMember({ unresponsiveSince: 0 })),
  Switchover: () => onMember('Switchover'),
  ForceReconfig: () => plain('ForceReconfig'),
  Suspend: () => plain('Suspend'),
  Resume: () =>
    operation(
      { type: 'Resume' },
      inState(() => ({ resumingSince: 0 })),
    ),
  OverrideWindows: () => plain('OverrideWindows'),
  ResumeExpiry: () =>
    operation(
      { type: 'ResumeExpiry' },
      inState(() => ({ restore: { expiry: { paused: true, at: 1 } } })),
    ),
  SetTtls: () => operation({ type: 'ResumeExpiry', restore: 'back' }),
  AcceptDataLoss: () => plain('AcceptDataLoss'),
  AcceptMemberLoss: () => {
    const leaving = inState(({ members }) => ({
      members: members.with(1, {
        ...members[1]!,
        stage: 'removing',
        excluded: true,
        superseded: true,
        abandonedEpoch: 0,
      }),
    }));
    return operation({ type: 'AcceptDataLoss' }, (input) => leaving(onPlatform('zerops')(input)));
  },
  RetryPatch: () => plain('RetryPatch'),
  SkipPatch: () => plain('SkipPatch'),
  RevertPatch: () => plain('RevertPatch'),
  FinishAdoption: () => ({ ...plain('FinishAdoption'), except: ['Takeover'] }),
  AbortAdoption: () => plain('AbortAdoption'),
  ResumeAdoption: () => plain('ResumeAdoption'),
  Cutover: () => plain('Cutover'),
  RestartMigration: () => plain('RestartMigration'),
  Scaling: () => ({
    ready: withInput(SET, { desired: { ...SET.desired, members: desired({}, 5).members } }),
    start: (input) => waitsUnless(updateScale(input).members.length > 3),
  }),
  AutomaticRepair: () => ({
    ready: inLastMember({ superseded: true, abandonedEpoch: 0 })(SET),
    start: (input) => waitsUnless(updateRepairs(input).members[2]?.resync),
  }),
  SlowDiskStepDown: () => ({
    ready: inFacts({ disk: { state: 'fast' } as never })(SET),
    except: PEERS,
    start: (input) =>
      waitsUnless(slowDiskSuccessor(input, input.all[0]!) !== 'another change is in progress'),
  }),
  Patch: () => ({
    ready: withInput(SET, { desired: WITHOUT_BACKUPS }),
    start: (input) =>
      waitsUnless(!workUnderWay(input).some(({ text }) => text === patchObstacle(input)?.message)),
  }),
  CompactionJob: compaction,
  ShardDrain: () => shardRemoval('drainShard', false),
  ShardMove: () => shardRemoval('moveData', true, [{ name: 'shop', bytes: 1 }]),
  ShardCommit: () => shardRemoval('removeShard', true),
  Backup: backup,
  Restore: () => restore(true),
  InPlaceRestore: () => restore(false),
  CollectionRestore: () => {
    const request = {
      uid: 'c',
      name: 'back',
      namespaces: ['shop.a'],
      restoreAs: 'shop.b',
      source: SNAPSHOT,
      time: null,
    };
    const ready = inObserved(() => ({ collectionRestores: [request] }))(SET);
    return tracked('CollectionRestore', ready, trackCollectionRestores, (state) => state.collectionRestore);
  },
  Rehearsal: () => {
    const ready = inState(() => ({ rehearsal: undefined }))(new RehearsalFixture().scene());
    return tracked('Rehearsal', ready, trackRehearsals, (state) => state.rehearsal);
  },
  Proof: () => tracked('Proof', SET, trackProofs, (state) => state.proofs),
  Seeding: () => ({
    ready: withInput(SET, { desired: { ...SET.desired, initialSync: 'Snapshot' } }),
    own: 'Download',
    start: (input) => {
      const { reason } = chooseMethod(input, input.all[2]!);
      return workUnderWay(input).some(({ text }) => text === reason) ? 'refused' : 'runs';
    },
  }),
};

function expectedStart(work: Work, kind: ActivityKind): Start {
  const { refusedBy, waitsFor, defersTo } = meet(work, kindsIn(kind));
  return refusedBy ? 'refused' : waitsFor ? 'waits' : defersTo ? 'defers' : 'runs';
}

/** The adoption of a standalone server is also a takeover. */
const kindsIn = (kind: ActivityKind): readonly { kind: ActivityKind }[] =>
  kind === 'StandaloneAdoption' ? [{ kind }, { kind: 'Takeover' }] : [{ kind }];

test.each(KINDS)('the planner finds %s, and nothing else', (kind) => {
  expect(workUnderWay(ACTIVITIES[kind](SET))).toMatchObject(kindsIn(kind));
});

describe.each(WORKS.filter((work) => work !== 'SnapshotLock'))('%s', (work) => {
  test('begins, waits, is refused and is cancelled as the table says', () => {
    const { ready, start, stop, own, except = [] } = PROBES[work]();
    const others = KINDS.filter((kind) => FAMILIES[kind] !== own && !except.includes(kind));
    expect(start(ready)).toBe('runs');
    expect(Object.fromEntries(others.map((kind) => [kind, start(ACTIVITIES[kind](ready))]))).toEqual(
      Object.fromEntries(others.map((kind) => [kind, expectedStart(work, kind)])),
    );
    if (stop === undefined) return;
    expect(stop.isStopped(stop.begun)).toBe(false);
    expect(others.filter((kind) => stop.isStopped(ACTIVITIES[kind](stop.begun)))).toEqual(
      others.filter((kind) => meet(work, kindsIn(kind)).stoppedBy),
    );
  });
});

test('a restore that switches the data cancels every operation but the restart of frozen members', () => {
  const survivors = KINDS.filter(isOperation).filter((kind) => {
    const input = ACTIVITIES.ExclusiveRestore(ACTIVITIES[kind](SET));
    return switchData(input, input.state.restore!.active!).operation !== null;
  });
  // An override takes effect without ever running.
  expect(survivors).toEqual(['Kill', 'OverrideWindows']);
});

test.each([
  ['Suspend', 'Resume'],
  ['Resume', 'Suspend'],
] as const)('a running %s is cancelled by a later %s', (first, second) => {
  const requests = [
    { ...requested({ ...ref, type: first }), uid: `other-${first}` },
    requested({ ...ref, type: second }),
  ];
  const { ended } = updateOperations(inObserved(() => ({ requests }))(ACTIVITIES[first](SET)));
  expect(ended[0]).toMatchObject({ uid: `other-${first}`, state: 'Cancelled' });
});

/**
 * The work that others already wait for while it waits itself, with its rows. Any other work becomes visible only when it has
 * passed its row, so two that exclude each other merely take turns.
 */
const VISIBLE_WHILE_WAITING: Partial<Record<ActivityKind, readonly Work[]>> = {
  QueuedRestore: ['Restore', 'InPlaceRestore'],
  PreparingRestore: ['Restore', 'InPlaceRestore'],
  ShardRemoval: ['ShardDrain', 'ShardMove', 'ShardCommit'],
  Compact: ['CompactionJob'],
  Scaling: ['Scaling'],
  Replacement: ['AutomaticRepair'],
};

test('no work waits without a limit for work that waits for it, directly or through others', () => {
  const awaited = (kind: ActivityKind): readonly ActivityKind[] =>
    KINDS.filter((other) =>
      VISIBLE_WHILE_WAITING[kind]?.some((work) => meet(work, [{ kind: other }]).waitsFor),
    );
  const cycles = (path: readonly ActivityKind[]): readonly string[] =>
    awaited(path.at(-1)!).flatMap((next) =>
      path.includes(next) ? [...path, next].join(' > ') : cycles([...path, next]),
    );
  expect(awaited('ShardRemoval')).toContain('QueuedRestore');
  expect(KINDS.flatMap((kind) => cycles([kind]))).toEqual([]);
});

test.each<[OperationKind, ActivityKind]>([
  ['Cutover', 'Migration'],
  ['AbortAdoption', 'Takeover'],
  ['AbortAdoption', 'BackupsOnlyAdoption'],
  ['AbortAdoption', 'StandaloneAdoption'],
  ['Kill', 'ExclusiveRestore'],
  ['Repair', 'Rollout'],
  ['Repair', 'Scaling'],
])('%s, which may be the only way to end %s, waits neither for that nor for an operation', (work, ended) => {
  const { refusedBy, waitsFor } = meet(
    work,
    [ended, ...KINDS.filter(isOperation)].map((kind) => ({ kind })),
  );
  expect(refusedBy ?? waitsFor).toBeUndefined();
});

test('a repair beside another operation cancels the automatic backup that holds it up', () => {
  const { begun, isStopped } = backup().stop!;
  expect(isStopped(running('Resync')(running('Restart')(begun)))).toBe(true);
});
