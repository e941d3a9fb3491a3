import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { GIB, HOUR, MIB, MINUTE } from '../../../../../base/units.ts';
import type { MemberFacts } from '../../../../../protocol/facts.ts';
import type { RecoveryReport } from '../../../../../protocol/recovery.ts';
import { oplogDamaged, UNRELATED } from '../../../../../protocol/restoreCause.ts';
import { withFailure, withMember } from '../../../core/state.ts';
import type { State } from '../../../core/types.ts';
import { previewRestore } from '../../../preview/restore.ts';
import { acceptRestore } from '../accept.ts';
import { openingPending } from '../members.ts';
import { restoreStatus } from '../status.ts';
import { transformProblem } from '../transform.ts';
import type { ActiveRestore, Preparation, RestoreRequest, RestoreSource } from '../types.ts';
import { preparationNotes, replayNotes } from './method.ts';
import { preparedDirectory, requestIdOf } from './preparation.ts';
import { neededVolumeBytes } from './volumeSize.ts';

const SOURCE: RestoreSource = {
  namespace: 'default',
  name: 'nightly',
  pbmName: 'snapshot-1',
  physical: false,
  snapshot: { id: 'abc', filesBytes: 10 * GIB },
  storage: 'main',
  prefix: 'default/orders-11111111',
  database: 'orders',
  replicaSets: [{ name: 'orders', shardIndex: null, fileLayout: {} }],
  version: '8.0.1',
  fcv: '8.0',
  restoreTo: 10_000,
  restorableUntil: 20_000,
};
const ALL = [0, 1, 2];
const FAILED = { state: 'failed', fault: 'member', message: 'disk error' } as const;
const disk = (freeBytes: number, usedBytes = 10 * GIB): Partial<MemberFacts> => ({
  volume: { id: 'v', totalBytes: 100 * GIB, freeBytes, usedBytes },
});

/** A healthy replica set of three, and a request to restore a snapshot. */
class Fixture extends BackupFixture {
  readonly request: RestoreRequest;

  constructor(request: Partial<RestoreRequest> = {}) {
    super();
    const times = { createdAt: this.now, startWithinMillis: 30 * MINUTE };
    this.request = {
      uid: 'r',
      name: 'back',
      source: SOURCE,
      time: null,
      namespaces: [],
      ...times,
      ...request,
    };
    this.observed = { members: this.scene().observed.members, restores: [this.request], restoreUids: ['r'] };
    const data = { epoch: 0, directory: 0, generation: 0, setAside: [] };
    this.facts(ALL, { recoveries: [], data, ...disk(50 * GIB) });
  }

  /** Null disconnects the agents. */
  facts(indexes: readonly number[], change: Partial<MemberFacts> | null): void {
    const members = (this.observed.members ?? []).map((member, i) =>
      indexes.includes(i)
        ? { ...member, connected: change !== null, facts: member.facts && { ...member.facts, ...change } }
        : member,
    );
    this.observed = { ...this.observed, members };
  }

  get preparation(): Preparation {
    return this.scene().state.restore?.preparation as Preparation;
  }

  report(indexes: readonly number[], report: Partial<RecoveryReport> = {}): void {
    const [requestId, directory] = [requestIdOf(this.preparation), preparedDirectory(this.preparation)];
    const result = { state: 'succeeded', stage: 'finish', message: '', position: '1', ...report } as const;
    this.facts(indexes, {
      recoveries: [{ requestId, kind: 'directory', directory, doneBytes: 0, totalBytes: 0, ...result }],
      data: {
        epoch: 0,
        directory: 0,
        generation: 0,
        setAside: result.state === 'succeeded' ? [directory] : [],
      },
    });
  }

  /** Performs the next steps, and returns their kinds and members. */
  next(): readonly string[] {
    return this.perform().map((step) => `${step.kind}${'member' in step ? ` ${step.member.at(-1)}` : ''}`);
  }

  get status(): ReturnType<typeof restoreStatus> {
    return restoreStatus('r', this.scene(), this.plan());
  }

  /** The problem, or the stages. */
  preview(): string {
    const input = { ...this.scene(), state: { ...this.state, restore: {} } };
    const accepted = acceptRestore(input, this.request);
    return accepted.ok
      ? previewRestore(input, accepted.value, '')
          .map(({ verb }) => verb)
          .join(' ')
      : (accepted.error[0]?.message ?? '');
  }
}

test('L7 all members prepare without a lock, however long it takes, and then switch to the prepared data', () => {
  const f = new Fixture();
  expect(f.preview()).toBe('prepareData openSnapshot restoreSettings checkResult reapplyUsers');
  expect(f.next()).toEqual(['prepareData 0', 'prepareData 1', 'prepareData 2']);
  f.report(ALL, { state: 'running', stage: 'replay' });
  f.report([1], { state: 'running', stage: 'files', doneBytes: GIB, totalBytes: 10 * GIB });
  f.facts(ALL, disk(GIB));
  f.now += 5 * HOUR;
  expect(f.next()).toEqual([]);
  expect(f.status).toMatchObject({ state: 'Running', stage: 'prepareData', progress: { doneBytes: GIB } });
  f.report(ALL);
  expect(f.status.message).toContain('the snapshot is prepared');
  const { epoch } = f.preparation;
  expect(f.next()).toEqual(['beginRestore']);
  const { restore, members } = f.scene().state;
  expect(restore).toMatchObject({ epoch, reopening: [{ gone: [] }], kept: [{ name: 'back' }] });
  expect(restore?.preparation).toBeUndefined();
  for (const { data } of members)
    expect(data).toMatchObject({ epoch, directory: epoch + 1, existing: true, discard: false });
  expect(f.next()).toEqual(['startMember 0', 'startMember 1', 'startMember 2']);
});

test.each([
  ['fails', (f: Fixture) => f.report([2], FAILED)],
  ['disconnects', (f: Fixture) => f.facts([2], null)],
  ['has other data', (f: Fixture) => f.report([2], { position: '2' })],
  ['never ends', (f: Fixture) => f.report([2], { state: 'running' })],
])('a member that %s gets an empty directory and leaves the config', (_, fault) => {
  const f = new Fixture();
  f.next();
  f.report([0, 1]);
  fault(f);
  const { epoch, config } = f.preparation;
  f.now += 11 * MINUTE;
  expect(f.next()).toContain('beginRestore');
  const { restore, members } = f.scene().state;
  expect(restore?.reopening).toEqual([{ name: 'orders', gone: [config.members[2]?.host] }]);
  expect(restore?.active?.warnings).toEqual([expect.stringContaining('orders-2 joins by initial sync')]);
  expect(members.map(({ data }) => data?.directory)).toEqual([epoch + 1, epoch + 1, epoch]);
});

const transform = [{ collection: 'shop.sessions', drop: true }] as const;

test('data whose agent has not confirmed the transform is never opened', () => {
  const f = new Fixture({ transform });
  f.next();
  f.report(ALL);
  expect(f.next()).not.toContain('beginRestore');
  expect(f.status.message).toMatch(/has not run the transform.*no data was changed/);
});

test('a transform is refused for an older agent, a logical backup and a sharded cluster', () => {
  const f = new Fixture({ transform });
  f.facts([1], { features: [] });
  expect(f.preview()).toContain('cannot transform restored data; upgrade it');
  const { snapshot: _, ...logical } = SOURCE;
  expect(new Fixture({ transform, source: logical }).preview()).toContain('is not a snapshot');
  const replicaSets = [{ name: 'orders-0', shardIndex: 0 }];
  expect(transformProblem({ ...SOURCE, replicaSets })).toContain('sharded cluster');
});

test('a restore does not wait for a member that has lost its volume', () => {
  const f = new Fixture();
  f.next();
  f.report([1, 2]);
  f.report([0], FAILED);
  f.next();
  const input = f.scene();
  const pending = (state: State): string | null =>
    openingPending({ ...input, state }, state.restore?.active as ActiveRestore);
  expect(pending(input.state)).toBe('orders-0 has not started');
  const lost = withFailure(input.state, 'import', 'orders-0', 'VolumeNotFound', 'it is gone', f.now);
  expect(pending(lost)).toBe('orders-1 has not started');
});

test('an undo from a safety snapshot keeps its preparation', () => {
  const f = new Fixture({ name: 'undo', undo: 'back', source: null });
  f.add('safety', 'Succeeded', { type: 'snapshot' });
  const files = {
    snapshot: { id: 'abc', restoredBytes: GIB },
    source: { name: 'orders', replicaSets: [{ name: 'orders', fileLayout: {} }] },
    mongodbVersion: SOURCE.version,
    featureCompatibilityVersion: SOURCE.fcv,
  };
  f.backups = f.backups.map((backup) => ({ ...backup, status: { ...backup.status, ...files } as never }));
  const kept = { uid: 'b', name: 'back', namespaces: [], backup: 'safety', at: f.now, until: f.now + HOUR };
  f.state = { ...f.state, restore: { kept: [kept] } };
  f.observed = { ...f.observed, restoreUids: ['b', 'r'] };
  expect(f.next()).toEqual(['prepareData 0', 'prepareData 1', 'prepareData 2']);
  f.report(ALL, { state: 'running' });
  expect(f.next()).toEqual([]);
  f.report(ALL);
  expect(f.next()).toEqual(['beginRestore']);
});

test('an interrupted job is sent again, a limited number of times', () => {
  const f = new Fixture();
  f.next();
  f.report(ALL, { ...FAILED, fault: 'transient' });
  expect(f.next()).toEqual([]);
  let sent = 1;
  for (; f.status.state === 'Running'; f.now += MINUTE) if (f.next().includes('prepareData 0')) sent++;
  expect(sent).toBe(8);
  expect(f.status.message).toMatch(/orders-0, orders-1, orders-2: disk error .*no data was changed/);
});

test('deleting the Restore removes the prepared data, and the next one gets another directory', () => {
  const f = new Fixture();
  f.next();
  f.report([0]);
  f.report([1], { state: 'running' });
  const first = preparedDirectory(f.preparation);
  f.observed = { ...f.observed, restores: [] };
  expect(f.next()).toEqual(['cancelPreparation 0', 'cancelPreparation 1']);
  f.facts([0], null);
  f.observed = { ...f.observed, restores: [{ ...f.request, uid: 'again' }] };
  expect(f.preparation.epoch).toBeGreaterThan(first);
});

test('a resync during the preparation moves the switch to a later epoch', () => {
  const f = new Fixture();
  f.next();
  f.report(ALL);
  const { epoch } = f.preparation;
  const data = { epoch: epoch + 300_000, directory: epoch + 300_000, generation: 0, replaces: 0 };
  f.state = withMember(f.state, 'orders-2', { data });
  f.next();
  expect(f.scene().state.members[2]?.data).toMatchObject({ epoch: epoch + 500_000, directory: epoch + 1 });
});

test('members that cannot elect a primary prepare again with a config of their own', () => {
  const f = new Fixture();
  const members = f.desired.members.map((member, i) => (i === 2 ? { ...member, priority: 0 } : member));
  f.desired = { ...f.desired, members };
  f.scene();
  f.report([0, 1], FAILED);
  f.report([2]);
  expect(f.preparation.config.members).toMatchObject([{ _id: 2, priority: 1 }]);
});

test.each([
  [{}, disk(5 * GIB), 'needs about 10.7 GiB for snapshot nightly; free or add disk space, or'],
  [{ previousData: 'Discard' }, disk(5 * GIB), 'prepareData switchData loadSnapshot openSnapshot'],
  [{ previousData: 'Discard' }, disk(5 * GIB, GIB), 'more than deleting its data would free'],
  [{ time: 30_000 }, {}, 'outside the range'],
  [
    { source: { ...SOURCE, version: '8.3.1' } },
    {},
    `first with belay patch mongodb orders -p '{"spec":{"version":"8.3"}}' -n default, or clone it into a database with version "8.3"`,
  ],
  [{ source: { ...SOURCE, version: '7.0.1', fcv: '6.0' } }, {}, 'cannot open'],
  [{ source: { ...SOURCE, version: '7.0.1', fcv: '7.0' } }, {}, 'prepareData openSnapshot'],
] as const)('refusals and methods: %#', (request, facts, expected) => {
  const f = new Fixture(request);
  f.facts(ALL, facts as Partial<MemberFacts>);
  expect(f.preview()).toContain(expected);
});

test('without room, the data is deleted only after a member has read the whole snapshot', () => {
  const f = new Fixture({ previousData: 'Discard' });
  f.facts(ALL, disk(5 * GIB));
  f.next();
  expect(f.preparation.checkOnly).toBe(true);
  expect(f.next()).toEqual([]);
  f.report([1]);
  expect(f.next()).toContain('beginRestore');
  expect(f.scene().state.members[0]?.data).toMatchObject({ discard: true });
});

test.each([
  [{}, 45, /needs about 55.7 GiB for snapshot nightly and the oplog to replay.*--previous-data discard/],
  [{ previousData: 'Discard' }, 55, /oplog to replay, which is more than deleting its data would free/],
] as const)('an oplog that does not fit fails the restore: %#', (request, size, message) => {
  const f = new Fixture({ time: 15_000, ...request });
  f.next();
  f.report(ALL, { ...FAILED, replayBytes: size * GIB });
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringMatching(message) });
});

test.each([
  [45, true],
  [55, false],
])('with discard, a check that measures %i GiB for the replay deletes the data: %s', (size, deletes) => {
  const f = new Fixture({ time: 15_000, previousData: 'Discard' });
  f.next();
  f.report(ALL, { ...FAILED, replayBytes: 45 * GIB });
  expect(f.preparation.checkOnly).toBe(true);
  f.next();
  f.report([1], { replayBytes: size * GIB });
  expect(f.next().includes('beginRestore')).toBe(deletes);
  expect(f.status.state).toBe(deletes ? 'Running' : 'Failed');
});

test('a fault in the source fails the restore at once, unless a member has succeeded', () => {
  const gap = { ...FAILED, fault: 'source', message: 'the saved oplog has a gap' } as const;
  const [f, disproved] = [new Fixture(), new Fixture()];
  for (const each of [f, disproved]) {
    each.next();
    each.report(ALL, { state: 'running' });
    if (each === disproved) each.report([1]);
    each.report([0], gap);
  }
  expect(disproved.status.state).toBe('Running');
  expect(f.status).toMatchObject({
    state: 'Failed',
    message: expect.stringContaining('orders-0: the saved oplog'),
  });
  expect(f.next()).toEqual(['cancelPreparation 0', 'cancelPreparation 1', 'cancelPreparation 2']);
});

const memory = (available: number, member = 550): Partial<MemberFacts> => ({
  memory: { limitBytes: 768 * MIB, availableBytes: available * MIB, memberBytes: member * MIB },
});

test.each([
  [{}, memory(200), 'prepareData openSnapshot'],
  [{ time: 15_000 }, memory(200), 'needs about 280 MiB'],
  [{}, memory(100), 'for a temporary mongod; raise the memory limit of db1 to 1152Mi or more, or let'],
  [{ previousData: 'Discard' }, memory(100), 'prepareData switchData loadSnapshot openSnapshot'],
  [{ previousData: 'Discard' }, memory(100, 200), 'more than deleting its data would free; raise the memory'],
] as const)('little memory: %#', (request, facts, expected) => {
  const f = new Fixture(request);
  f.facts(ALL, facts);
  expect(f.preview()).toContain(expected);
});

const linkedOut = (name: string, kind: 'link' | 'mount', volumeFreeBytes: number): Partial<MemberFacts> => ({
  volume: {
    id: 'volume',
    totalBytes: 900 * GIB,
    freeBytes: 500 * GIB,
    usedBytes: 400 * GIB,
    outside: { parts: [{ name, kind, target: '/big' }], bytes: 400 * GIB, volumeFreeBytes },
  },
});

test.each([
  [linkedOut('', 'link', 50 * GIB), 'prepareData openSnapshot'],
  [linkedOut('', 'link', MIB), 'more than deleting its data would free'],
  [linkedOut('shop', 'mount', MIB), 'more than deleting its data would free'],
  [linkedOut('', 'mount', 50 * GIB), 'is a mount point, which cannot be set aside'],
])('data on other disks makes no room on the volume: %#', (facts, expected) => {
  const f = new Fixture({ previousData: 'Discard' });
  f.facts(ALL, facts);
  expect(f.preview()).toContain(expected);
});

test('members that share too little memory prepare in turn, and waiting does not make them late', () => {
  const f = new Fixture();
  f.state = { ...f.state, members: f.state.members.map((member) => ({ ...member, host: 'db1' })) };
  f.facts(ALL, memory(700));
  expect(preparationNotes(f.scene(), { source: SOURCE, time: null }, false)).toEqual([
    expect.stringContaining('work 1 at a time'),
  ]);
  for (const index of ALL) {
    expect(f.next()).toEqual([`prepareData ${index}`]);
    f.report([index], { state: 'running' });
    f.now += (index === 0 ? 1 : 3) * HOUR;
    expect(f.next()).toEqual([]);
    expect(f.status.message?.includes('waiting for memory')).toBe(index < 2);
    f.report([index]);
  }
  expect(f.next()).toEqual(['beginRestore']);
  expect(f.scene().state.restore?.active?.warnings ?? []).toEqual([]);
});

test.each([
  [undefined, /not known yet$/],
  [GIB, /about 1 GiB of disk space on a member$/],
  [60 * GIB, /orders-0 has 50 GiB free .* may not fit/],
])('the plan counts %s bytes for the oplog to replay', (replayBytes, note) => {
  expect(replayNotes(new Fixture().scene(), { source: SOURCE, time: 15_000, replayBytes }).join()).toMatch(
    note,
  );
});

test("a failed restore reports the damage that a member found, and not another member's own failure", () => {
  const f = new Fixture();
  const cause = oplogDamaged(12_000, 15_000);
  f.next();
  f.report([0], { ...FAILED, cause: UNRELATED });
  f.report([1], { ...FAILED, fault: 'source', cause });
  expect(f.status).toMatchObject({ state: 'Failed', cause });
});

test("the prepared data begins in a later term than its source's, which the database may never have seen", () => {
  const term = 2_000_000_000;
  expect(new Fixture({ source: { ...SOURCE, term } }).preparation.epoch).toBeGreaterThan(term);
});

function smallClone(maxVolumeBytes: number): Fixture {
  const f = new Fixture();
  f.desired = { ...f.desired, maxVolumeBytes };
  f.state = { ...f.state, restore: { ...f.state.restore, initialRestore: 'queued' } };
  f.facts(ALL, { volume: { id: 'v', totalBytes: 5 * GIB, freeBytes: 4 * GIB, usedBytes: GIB } });
  return f;
}

test('a new database waits until its volumes have grown for the snapshot', () => {
  const f = smallClone(100 * GIB);
  expect(neededVolumeBytes(f.scene(), f.scene().all[0]!)).toBe(18 * GIB);
  expect(f.status).toMatchObject({ state: 'Waiting', message: expect.stringContaining('must grow to 18') });
  f.facts(ALL, disk(50 * GIB));
  expect(f.next()).toContain('prepareData 0');
});

test.each([
  ['beyond the maximum', 8 * GIB, 0],
  ['that does not come', 100 * GIB, 2 * HOUR],
])('a new database does not wait for a size %s', (_, max, elapsed) => {
  const f = smallClone(max);
  f.now += elapsed;
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringContaining('add disk space') });
});
