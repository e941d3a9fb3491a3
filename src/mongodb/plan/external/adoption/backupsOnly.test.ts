import { expect, test } from 'vitest';
import {
  desired,
  facts,
  observed,
  ref,
  requested,
  running,
} from '../../../../../test/support/plan/fixtures.ts';
import { MINUTE } from '../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../model/index.ts';
import type { ExternalMemberFacts } from '../../../../protocol/external.ts';
import type { ConfigMember, DatabaseFacts, MemberFacts, PeerFacts } from '../../../../protocol/facts.ts';
import type { Plan, Step } from '../../core/decisions.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import { withViews } from '../../core/planner.ts';
import { healthyPeer } from '../../core/prediction/recovery.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { operationRefusal } from '../../operations.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { primaryObstacle } from '../../protection/backup/agents.ts';
import { backupMemberAhead, commitStall } from '../../protection/backup/archive/commitPoint.ts';
import { status } from '../../status/status.ts';
import { applyOutcome, guard, startStep } from '../../steps.ts';
import { advance } from '../../updateState.ts';
import { abortNotes } from './abort.ts';

type Reachable = Extract<DatabaseFacts, { kind: 'reachable' }>;

const voter = (name: string, _id: number): ConfigMember => ({
  _id,
  host: `${name}:27017`,
  votes: 1,
  priority: 1,
});
const [PRIMARY, SECONDARY] = [voter('old0', 10), voter('old1', 11)];
const ARBITER = { ...voter('old2', 12), priority: 0, arbiterOnly: true };
const OWNERS = [PRIMARY, SECONDARY, ARBITER];
const HIDDEN = { votes: 0, priority: 0, hidden: true, secondaryDelaySecs: 0, tags: {} } as const;
const OWN: ConfigMember = { _id: 0, host: 'db1:27017', ...HIDDEN };

const ADOPTION = { seeds: [PRIMARY.host], keyFileSecretRef: { name: 'key', key: 'keyfile' } };
const BACKUPS_ONLY = desired({ members: [HIDDEN], adoption: { ...ADOPTION, backupsOnly: true } });
const TAKEOVER = desired({ adoption: ADOPTION });

/** A database at the stage BackupsOnly, with an owner whose replica set a test can change. */
class BackedUp {
  desired: Desired = BACKUPS_ONLY;
  rows: readonly ConfigMember[] = [...OWNERS, OWN];
  state: State;
  now = 0;
  requests: readonly OperationRequest[] = [];
  /** What the owner's members report beyond the healthy default, or why they do not. */
  owners: Partial<Reachable> | 'keyRejected' | 'gone' = {};
  own: Partial<Reachable> = {};
  agent: Partial<MemberFacts> = {};
  keyChanged = false;

  constructor() {
    const state = running(BACKUPS_ONLY);
    const members = state.members.map((member) => ({
      ...member,
      activated: member.activated && { ...member.activated, configHash: state.goal?.hash ?? '' },
    }));
    const adoption = {
      stage: 'BackupsOnly',
      original: OWNERS,
      users: 'created',
      monitorUser: 'created',
      sent: [],
    } as const;
    this.state = { ...state, members, adoption: { ...adoption, backupsOnly: { joined: ['orders-0'] } } };
  }

  observed(): Observed {
    const { rows, owners } = this;
    const [member] = this.state.members;
    const report = (host: string, change: Partial<Reachable>): MemberFacts =>
      facts(member!, {
        initiated: true,
        setName: 'orders',
        replicaSetId: 'id-1',
        term: 1,
        authenticated: true,
        usersExist: true,
        state: rows.some((row) => row.host === host)
          ? host === PRIMARY.host
            ? 'PRIMARY'
            : 'SECONDARY'
          : 'REMOVED',
        writablePrimary: host === PRIMARY.host,
        primary: PRIMARY.host,
        config: { _id: 'orders', version: 9, members: rows },
        peers: rows.map((row) => healthyPeer(row._id, row.host, row.host === PRIMARY.host)),
        ...change,
      });
    const own: MemberFacts = {
      ...report(OWN.host, this.own),
      ...this.agent,
    };
    const members = rows
      .filter(({ host }) => host !== OWN.host)
      .map(({ host }): ExternalMemberFacts => {
        if (typeof owners !== 'string') return { host, database: report(host, owners).database! };
        return {
          host,
          database: { kind: 'unreachable', message: owners },
          ...(owners === 'keyRejected' && { problem: owners }),
        };
      });
    const inspected = own.database === null ? [] : [{ host: OWN.host, database: own.database }];
    return observed({
      members: [{ name: 'orders-0', facts: own, connected: true, observedAt: 0 }],
      adoption: { via: 'db1', members: [...members, ...inspected], keyChanged: this.keyChanged },
      requests: this.requests,
    });
  }

  plan(): Plan {
    this.state = advance(this.state, this.desired, this.observed(), this.now);
    return plan(this.observed(), this.desired, this.state, this.now);
  }

  status(): MongoDBStatus {
    const { desired, now } = this;
    return status({
      plan: this.plan(),
      state: this.state,
      desired,
      observed: this.observed(),
      now,
      warnings: [],
      before: null,
    });
  }

  blocks(): readonly string[] {
    const { act, blocks } = this.plan();
    expect(act).toBeNull();
    return blocks.map(({ by }) => by);
  }

  /** Runs the next step, whose guard must pass. */
  step(): Step {
    const step = this.plan().act?.steps[0];
    if (step === undefined) throw new Error(`no step: ${JSON.stringify(this.plan())}`);
    const started = startStep(this.state, step, 'step', this.now);
    expect(guard(step, this.observed(), this.desired, started, this.now, 'step')).toBeNull();
    this.state = applyOutcome(started, step, 'step', { kind: 'done', result: {} }, this.now);
    if (step.kind === 'changeMembers') this.rows = step.config.members;
    return step;
  }

  resume(): void {
    this.requests = [requested({ type: 'ResumeAdoption', ...ref })];
    expect(this.step()).toMatchObject({ kind: 'addSystemUsers', backupsOnly: true });
  }

  backupObstacle(): string | undefined {
    const { state, now } = this;
    return primaryObstacle(withViews({ state, now, desired: this.desired, observed: this.observed() }))?.code;
  }

  /** The member reaches none of the owner's. */
  cutOff(): void {
    const peers = this.rows.map(({ _id, host }) => ({
      ...healthyPeer(_id, host, false),
      healthy: host === OWN.host,
      lagMillis: null,
    }));
    this.own = { state: 'RECOVERING', primary: null, peers };
  }
}

test.each([
  ['nothing', OWNERS],
  ['a priority', [{ ...PRIMARY, priority: 5 }, SECONDARY, ARBITER]],
  ['every member but the primary', [PRIMARY, voter('new1', 20), voter('new2', 21)]],
])("the owner's change of %s is followed without a step", (_, owners) => {
  const db = new BackedUp();
  db.rows = [...owners, OWN];
  expect(db.plan()).toMatchObject({ converged: true });
  expect([db.state.adoption?.original, db.backupObstacle()]).toEqual([owners, undefined]);
});

test('a removed member is added again once for each ResumeAdoption', () => {
  const db = new BackedUp();
  db.rows = OWNERS;
  expect([db.blocks(), db.backupObstacle()]).toEqual([['BackupMemberRemoved'], 'BackupMemberBehind']);
  db.own = { state: 'STARTUP', initiated: false };
  expect(db.status()).toMatchObject({
    phase: 'Degraded',
    message: 'reads and writes work, and only backups are affected: orders-0 is not replicating',
    members: [{ state: 'REMOVED' }],
    health: { writes: 'Available', problems: [{ cause: 'NotReplicating' }] },
  });
  db.resume();
  db.step();
  expect(db.rows).toMatchObject([...OWNERS, { host: OWN.host, votes: 0, priority: 0, hidden: true }]);
  // The owner's tool removes it before Belay has seen it there.
  db.rows = OWNERS;
  expect(db.blocks()).toEqual(['BackupMemberRemoved']);
});

test.each([{ votes: 1 }, { hidden: false }, { secondaryDelaySecs: 60 }] as const)(
  'an entry with %o is corrected only on request',
  (change) => {
    const db = new BackedUp();
    db.rows = [...OWNERS, { ...OWN, ...change }];
    expect(db.blocks()).toEqual(['BackupMemberChanged']);
    db.resume();
    db.step();
    expect([db.rows, db.blocks()]).toEqual([[...OWNERS, OWN], []]);
  },
);

test("without its user, only the primary's heartbeats show that the member replicates", () => {
  const db = new BackedUp();
  db.own = { authenticated: false };
  expect([db.blocks(), db.backupObstacle()]).toEqual([['BackupUserChanged'], undefined]);
  db.owners = 'gone';
  expect(db.backupObstacle()).toBe('BackupMemberBehind');
});

test('a wrong key in the Secret does not stop a member that replicates', () => {
  const db = new BackedUp();
  db.owners = 'keyRejected';
  db.keyChanged = true;
  expect([db.blocks(), db.backupObstacle()]).toEqual([['BackupMemberRejected'], undefined]);
});

test('a member with a rotated key is stopped until a primary accepts the new one', () => {
  const db = new BackedUp();
  db.owners = 'keyRejected';
  db.cutOff();
  const stop = db.step();
  expect(stop).toMatchObject({ kind: 'stopBackupMember', configVersion: 2 });
  db.agent = { process: { kind: 'absent' }, database: null, configVersion: 2 };
  expect(db.blocks()).toEqual(['BackupMemberRejected']);
  expect(db.status().health?.problems).toMatchObject([{ cause: 'Restarting', expected: true }]);
  db.owners = 'gone';
  expect(db.blocks()).toEqual(['MembersUnreachable']);
  db.owners = {};
  db.keyChanged = true;
  expect(db.step().kind).toBe('importKey');
  db.keyChanged = false;
  expect(db.step()).toMatchObject({ kind: 'reload', configVersion: 4 });
});

test('an upgrade by the owner and another replica set are reported', () => {
  const db = new BackedUp();
  db.owners = { binaryVersion: '8.3.7' };
  expect(db.blocks()).toEqual(['BackupMemberOutdated']);
  db.owners = { replicaSetId: 'id-2' };
  expect(db.plan().blocks).toMatchObject([
    { by: 'CannotAdopt', fix: expect.stringContaining('initiated again') },
  ]);
});

test('a member that cannot follow spec.version is replaced', () => {
  const db = new BackedUp();
  db.owners = { binaryVersion: '7.0.34' };
  db.desired = { ...BACKUPS_ONLY, version: '7.0.34' };
  expect(db.plan().blocks).toMatchObject([
    { by: 'VersionStep', remedies: [{ action: 'ReplaceMember' }, {}] },
  ]);
});

test.each(['Switchover', 'ForceReconfig', 'RaiseFCV', 'RotateUsers', 'FinishAdoption'])(
  '%s is refused',
  (type) => {
    const db = new BackedUp();
    const request = requested({ type, ...ref } as OperationRequest['spec']);
    const input = { state: db.state, desired: db.desired, observed: db.observed(), now: 0 };
    expect(operationRefusal(input, request)).toContain('Belay only backs up orders');
  },
);

test("a deletion removes the user and the member, and keeps the owner's latest changes", () => {
  const db = new BackedUp();
  db.desired = { ...BACKUPS_ONLY, deleting: { keepVolumes: false } };
  expect(db.step().kind).toBe('dropSystemUsers');
  const owners = [{ ...SECONDARY, votes: 0, priority: 0, hidden: true }, PRIMARY] as const;
  db.rows = [...owners, OWN];
  db.step();
  expect([db.rows, db.step().kind]).toEqual([owners, 'deleteRuntime']);
});

test.each(['gone', 'keyRejected'] as const)(
  'a deletion continues after a minute if the owner is %s',
  (owners) => {
    const db = new BackedUp();
    db.owners = owners;
    db.desired = { ...BACKUPS_ONLY, deleting: { keepVolumes: false } };
    expect(db.blocks()).toEqual([]);
    db.now += MINUTE;
    expect(db.step().kind).toBe('deleteRuntime');
    expect(abortNotes({ state: db.state, desired: db.desired, observed: db.observed() }).join()).toContain(
      'rs.remove("db1:27017")',
    );
  },
);

test('a deletion keeps a member with a vote while the replica set has no primary', () => {
  const db = new BackedUp();
  db.rows = [PRIMARY, { ...OWN, votes: 1 }];
  db.owners = 'gone';
  db.desired = { ...BACKUPS_ONLY, deleting: { keepVolumes: false } };
  db.plan();
  db.now += 10 * MINUTE;
  expect(db.blocks()).toEqual(['CannotAbort']);
});

test('a takeover begins after its checks, keeps the backups running, and can return until a vote moves', () => {
  const db = new BackedUp();
  db.desired = { ...TAKEOVER, version: '8.3.7' };
  expect([db.blocks(), db.state.adoption?.stage]).toEqual([['CannotAdopt'], 'BackupsOnly']);
  db.desired = TAKEOVER;
  db.plan();
  expect([db.state.adoption?.stage, db.state.members.length, db.backupObstacle()]).toEqual([
    'Moving',
    3,
    undefined,
  ]);
  const moving = db.state;
  db.desired = BACKUPS_ONLY;
  expect(db.step()).toMatchObject({ kind: 'addSystemUsers', backupsOnly: true });
  expect([db.state.adoption?.stage, db.state.members.length]).toEqual(['BackupsOnly', 1]);
  db.state = moving;
  db.rows = [...OWNERS, { ...OWN, votes: 1 }];
  expect(db.plan().blocks.map(({ by }) => by)).toContain('CannotAdopt');
  expect(db.state.adoption?.stage).toBe('Moving');
});

test.each<[string, Partial<Desired>, Record<string, string>?]>([
  ['a takeover', TAKEOVER],
  ['a restart', { memoryBytes: 2 ** 32 }],
  ['a resync', {}, { type: 'Resync', member: 'orders-0' }],
  ['a replacement', {}, { type: 'Replace', member: 'orders-0' }],
  ['an abort', {}, { type: 'AbortAdoption' }],
])('the plan of %s reaches its end', (title, change, operation) => {
  const db = new BackedUp();
  if (operation) db.requests = [requested({ ...operation, ...ref } as OperationRequest['spec'])];
  const { steps, refusals, converges } = preview(db.observed(), { ...db.desired, ...change }, db.state, 0);
  expect([converges, refusals.map(({ by }) => by)]).toEqual(
    title === 'an abort' ? [false, ['AdoptionAborted']] : [true, []],
  );
  expect(steps.some(({ verb }) => verb === 'movePrimary')).toBe(title === 'a takeover');
  expect(steps).not.toEqual([]);
});

test('a resync ends before a takeover that was requested meanwhile', () => {
  const db = new BackedUp();
  db.requests = [requested({ type: 'Resync', member: 'orders-0', ...ref } as OperationRequest['spec'])];
  db.step();
  const { steps, converges } = preview(db.observed(), TAKEOVER, db.state, 0);
  expect([converges, steps.map(({ verb }) => verb)]).toEqual([
    true,
    expect.arrayContaining(['resetData', 'movePrimary']),
  ]);
});

const DOWN = { healthy: false, state: 'DOWN' } as const;

/** The heartbeats of all members, with these changes to some. */
const peersWith = (change: Partial<PeerFacts>, ...changed: readonly ConfigMember[]): readonly PeerFacts[] =>
  [...OWNERS, OWN].map((row) => ({
    ...healthyPeer(row._id, row.host, row === PRIMARY),
    ...(row === ARBITER && { state: 'ARBITER' }),
    ...(changed.includes(row) && change),
  }));

const inputOf = (db: BackedUp) => withViews({ ...db, observed: db.observed() });

test.each<[Partial<PeerFacts>, ConfigMember, string | undefined]>([
  [DOWN, SECONDARY, 'old1:27017 is unreachable'],
  [{ state: 'RECOVERING' }, SECONDARY, 'old1:27017 is in the state RECOVERING'],
  [{ lagMillis: MINUTE }, SECONDARY, 'old1:27017 lags behind the primary'],
  [{ lagMillis: 5000 }, SECONDARY, undefined],
  [DOWN, ARBITER, undefined],
  [DOWN, OWN, undefined],
])('a stalled commit point is blamed on the data-bearing voter: case %#', (change, row, cause) => {
  const db = new BackedUp();
  db.owners = { peers: peersWith(change, row) };
  expect(commitStall(inputOf(db), 'orders')?.split(/because |;/)[1]).toBe(cause);
});

test.each([
  [[PRIMARY, SECONDARY], MINUTE, 'BackupMemberAhead'],
  [[PRIMARY, SECONDARY], 3 * MINUTE, undefined],
  [[PRIMARY, ARBITER], MINUTE, undefined],
])(
  "the member's data is offered if it is the only copy, and later than the archive: case %#",
  (down, archived, code) => {
    const db = new BackedUp();
    db.owners = 'gone';
    db.own = { primary: null, peers: peersWith(DOWN, ...down), lastAppliedAt: 2 * MINUTE };
    expect(backupMemberAhead(inputOf(db), archived)?.code).toBe(code);
  },
);
