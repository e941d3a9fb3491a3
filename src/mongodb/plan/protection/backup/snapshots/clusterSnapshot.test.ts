import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { sharded } from '../../../../../../test/support/plan/fixtures.ts';
import { HOUR, MINUTE } from '../../../../../base/units.ts';
import { snapshotBackup } from '../../../../../protocol/backupInfo.ts';
import type { BackupJobReport } from '../../../../../protocol/backups.ts';
import type { SnapshotMetadata } from '../../../../../protocol/snapshot.ts';
import { sentJobs } from '../../../core/activity/backup.ts';
import { underWay } from '../../../steps.ts';
import { succeededStatus } from '../catalog/backups.ts';
import { discoveredBackups } from '../catalog/discovery.ts';
import { restorableRanges } from '../catalog/ranges.ts';
import { timeText } from '../catalog/restorePoints.ts';
import { withBackup } from '../state.ts';
import { backupStatuses, backupSummary } from '../status.ts';
import type { BackupStatus } from '../types.ts';

const [CONFIG, FIRST, SECOND] = ['events-cfg-1', 'events-s0-1', 'events-s1-1'];

/** Two shards, with three members in each replica set, and a requested snapshot. */
class Fixture extends BackupFixture {
  constructor() {
    super({}, sharded);
    this.add('s', 'Waiting', { type: 'snapshot' });
  }

  /** Performs the next steps, and returns their kinds and members. */
  next(): readonly string[] {
    return this.perform().map(
      (step) => `${step.kind} ${'via' in step ? step.via : 'member' in step ? step.member : ''}`,
    );
  }

  report(member: string, report: Partial<BackupJobReport>): void {
    const id = sentJobs(this.scene().state).find(({ via }) => via === member)?.requestId ?? '';
    const request: BackupJobReport = { id, state: 'running', startedAt: this.now, message: '', ...report };
    this.pbm = { ...this.pbm, [member]: { requests: [request] } };
  }

  reach(member: string, stage: 'awaitingLock' | 'locked'): void {
    this.report(member, { message: stage, progress: { stage, doneBytes: 1, totalBytes: 2 } });
  }

  succeed(member: string, change: Partial<SnapshotMetadata> = {}): void {
    this.report(member, { state: 'succeeded', backup: snapshotBackup({ ...filesOf(member), ...change }) });
  }

  /** The config server has been copied, and the shards have their jobs. */
  atShards(): this {
    expect(this.next()).toEqual([`pbmJob ${CONFIG}`]);
    this.now += MINUTE;
    this.succeed(CONFIG);
    expect(this.next()).toEqual([`pbmJob ${FIRST}`, `pbmJob ${SECOND}`]);
    return this;
  }

  get status(): Partial<BackupStatus> | undefined {
    return backupStatuses(this.scene(), this.plan())[0]?.status;
  }

  get locked(): readonly string[] {
    return underWay(this.scene().state, this.desired);
  }
}

const filesOf = (member: string): SnapshotMetadata => ({
  name: 'snapshot-1',
  id: member,
  path: '/data',
  lastWrite: { seconds: 1, increment: 1, term: 1 },
  mongodbVersion: '8.0.23',
  fcv: '8.0',
  replicaSet: member.slice(0, -2),
  member,
  source: { uid: 'u', name: 'events', type: 'ShardedCluster', fileLayout: {} },
  restoredBytes: 10,
  addedBytes: 1,
  lockedMillis: 5,
  startedAt: 0,
  finishedAt: 0,
});

test('the Backup succeeds only with the job that completes it, and an import describes the same snapshot', () => {
  const f = new Fixture().atShards();
  for (const member of [FIRST, SECOND]) f.reach(member, 'locked');
  expect(backupSummary(f.scene(), f.plan()).backup).toMatchObject({ running: 's', members: [FIRST, SECOND] });
  expect(f.status).toMatchObject({
    message: `${FIRST}: locked; ${SECOND}: locked`,
    progress: { doneBytes: 2, totalBytes: 4 },
  });
  for (const member of [SECOND, FIRST]) f.succeed(member);
  expect([f.next(), f.status?.state]).toEqual([[`pbmJob ${CONFIG}`], 'Running']);
  const { task } = f.state.backup?.job ?? {};
  const taken = (task?.kind === 'backup' && task.cluster?.taken) || [];
  expect(taken.map(({ member, shardIndex }) => [member, shardIndex])).toEqual([
    [CONFIG, undefined],
    [FIRST, 0],
    [SECOND, 1],
  ]);

  const cluster = { restoreTo: 2000, parts: taken.map((part) => ({ ...part, oplogId: 'oplog' })) };
  const whole = { addedBytes: 3, lockedMillis: 7, cluster };
  f.succeed(CONFIG, whole);
  const { state, snapshot, restoreTo, replicaSets, source } = f.status ?? {};
  expect([state, restoreTo, snapshot?.parts?.length]).toEqual(['Succeeded', '1970-01-01T00:00:02.000Z', 3]);
  expect(backupSummary(f.scene(), f.plan()).backup?.lastSnapshot).toEqual({ addedBytes: 3, lockedMillis: 7 });
  const backups = [snapshotBackup({ ...filesOf(CONFIG), ...whole })];
  expect(discoveredBackups('main', '/main', { prefix: 'p', backups, ranges: [] })).toMatchObject([
    { status: { snapshot, restoreTo, replicaSets, source: { replicaSets: source?.replicaSets } } },
  ]);
});

test('a failed shard cancels the others, whose maintenance locks last until they have ended', () => {
  const f = new Fixture().atShards();
  for (const member of [FIRST, SECOND]) f.reach(member, 'awaitingLock');
  f.next();
  for (const member of [FIRST, SECOND]) f.reach(member, 'locked');
  expect(f.locked).toEqual([FIRST, SECOND]);
  f.report(FIRST, { state: 'failed', message: 'restic was killed' });
  expect([f.next(), f.locked, f.status?.state]).toEqual([[`cancelBackup ${SECOND}`], [SECOND], 'Running']);
  f.report(SECOND, { state: 'cancelled' });
  expect(f.status).toMatchObject({ state: 'Failed', message: `${FIRST}: restic was killed` });
  expect([f.next(), f.locked]).toEqual([[], []]);
});

test('a shard that succeeds after another has failed does not complete the snapshot', () => {
  const f = new Fixture().atShards();
  f.reach(SECOND, 'locked');
  f.report(FIRST, { state: 'failed', message: 'the last write in the snapshot was rolled back' });
  f.succeed(SECOND);
  expect([f.next(), f.status?.state]).toEqual([[], 'Failed']);
});

test('a shard whose agent stays silent fails the snapshot', () => {
  const f = new Fixture().atShards();
  f.succeed(FIRST);
  expect(f.status?.state).toBe('Running');
  f.now += 6 * MINUTE;
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringContaining(`agent of ${SECOND}`) });
});

test('a cancellation reaches every shard', () => {
  const f = new Fixture().atShards();
  for (const member of [FIRST, SECOND]) f.reach(member, 'locked');
  f.add('s', 'Waiting', { type: 'snapshot' }, { cancelRequested: true });
  expect([...f.next(), ...f.next()]).toEqual([`cancelBackup ${FIRST}`, `cancelBackup ${SECOND}`]);
  for (const member of [FIRST, SECOND]) f.report(member, { state: 'cancelled' });
  expect(f.status?.state).toBe('Cancelled');
});

test('a snapshot waits for resharding, but not for ever', () => {
  const [f, stuck] = [new Fixture(), new Fixture()];
  for (const each of [f, stuck]) each.inventory = { ...each.inventory, resharding: true };
  expect([f.next(), f.status?.message]).toEqual([[], 'waiting for resharding to finish']);
  f.inventory = { ...f.inventory, resharding: false };
  expect(f.next()).toEqual([`pbmJob ${CONFIG}`]);
  stuck.now += 3 * HOUR;
  expect(stuck.status).toMatchObject({ state: 'Failed', message: expect.stringContaining('resharding') });
});

test.each([
  ['snapshot', 2, undefined],
  ['snapshot', 1, true],
  ['logical', 1, undefined],
] as const)(
  'the range of a %s backup of %i of the two shards is for clones only: %s',
  (type, shards, cloneOnly) => {
    const f = new BackupFixture({ pitr: true }, sharded);
    const replicaSets = f.state.replicaSets.slice(0, 1 + shards).map(({ name, role }) => ({ name, role }));
    const source = { uid: f.desired.uid, name: 'events', type: 'ShardedCluster', replicaSets } as const;
    f.add('old', 'Succeeded', { type });
    f.backups = f.backups.map((backup) => ({ ...backup, status: { ...backup.status, source } }));
    f.inventory = {
      ...f.inventory,
      pitr: { ...f.inventory.pitr, ranges: [{ start: 0, end: f.now + HOUR }] },
    };
    f.now += HOUR;
    expect(restorableRanges(f.scene()).map((range) => range.cloneOnly)).toEqual([cloneOnly]);
  },
);

test('an ended range that only the listing knows is offered until its oplog is pruned', () => {
  const f = new BackupFixture({ pitr: true }, sharded);
  f.add('old', 'Succeeded', { type: 'snapshot' });
  const taken = succeededStatus(
    snapshotBackup({ ...filesOf(CONFIG), cluster: { restoreTo: f.now, parts: [] } }),
  );
  f.backups = f.backups.map((backup) => ({ ...backup, status: { ...backup.status, ...taken } }));
  f.configure();
  const [to, endReason] = [timeText(f.now + MINUTE), 'a shard was added'];
  f.storage = { findings: [{ uid: 'old', restorableUntil: to, rangeEndReason: endReason }] };
  const ranges = [{ start: f.now + HOUR, end: f.now + 2 * HOUR }];
  f.inventory = { ...f.inventory, pitr: { ...f.inventory.pitr, ranges } };
  f.now += 2 * HOUR;
  expect(restorableRanges(f.scene())).toMatchObject([{ to, endReason }]);
  f.state = withBackup(f.state, { oplogPrunedTo: f.now - HOUR });
  expect(restorableRanges(f.scene())).toEqual([]);
});
