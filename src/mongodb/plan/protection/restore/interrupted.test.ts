import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { GIB } from '../../../../base/units.ts';
import type { BackupJobReport } from '../../../../protocol/backups.ts';
import type { DataFacts } from '../../../../protocol/dataDirectory.ts';
import { markRestored } from '../../repair/restoredState.ts';
import { ACCEPT_INTERRUPTED } from './interrupted.ts';
import { newRestore, withRestore } from './state.ts';
import type { AcceptedRestore, RestoreSource, RestoreState } from './types.ts';

const LOGICAL: RestoreSource = {
  namespace: 'default',
  name: 'nightly',
  pbmName: 'backup-1',
  physical: false,
  storage: 'main',
  prefix: 'default/other-1',
  database: 'other',
  replicaSets: [{ name: 'orders', shardIndex: null }],
  version: '8.0.1',
  fcv: '8.0',
  restoreTo: 10_000,
  restorableUntil: null,
};
const SNAPSHOT: RestoreSource = { ...LOGICAL, snapshot: { id: 'abc', filesBytes: GIB } };
const EPOCH = 500_000;
const FIRST: DataFacts = { epoch: 0, directory: 0, generation: 0, setAside: [] };
const EMPTY: DataFacts = { epoch: EPOCH, directory: EPOCH, generation: EPOCH, setAside: [], kept: [] };
const PREPARED: DataFacts = { ...EMPTY, directory: EPOCH + 1 };
const DATA_SOURCE = { backup: 'nightly' };

const active = (change: Partial<AcceptedRestore>): RestoreState => ({
  active: newRestore(
    {
      uid: 'r',
      name: 'back',
      source: SNAPSHOT,
      time: null,
      namespaces: [],
      switches: false,
      keeps: 'nothing',
      ...change,
    },
    0,
  ),
});
const load = (state: BackupJobReport['state']): BackupJobReport => ({
  id: 'restoreData-r',
  state,
  startedAt: 1,
  message: '',
});

/** A replica set of three whose state was restored. No member has reported yet. */
class Fixture extends BackupFixture {
  constructor(restore: RestoreState) {
    super();
    this.state = markRestored(withRestore(this.state, restore), this.now, DATA_SOURCE);
  }

  /** The first `count` members report this directory and term, and the others are silent. */
  report(
    data: DataFacts,
    { count = 3, term = data.epoch, jobs = [] as BackupJobReport[] } = {},
  ): RestoreState {
    this.observed = {};
    this.requests = jobs;
    const members = this.scene().observed.members.map(({ facts, ...member }, index) => {
      if (facts?.database?.kind !== 'reachable' || index >= count) return { ...member, facts: null };
      return { ...member, facts: { ...facts, data, database: { ...facts.database, term } } };
    });
    this.observed = { members };
    return this.scene().state.restore ?? {};
  }
}

test('a clone whose members are on their first directory runs again, and is held until all have reported', () => {
  const f = new Fixture({ initialRestore: 'queued' });
  expect(f.report(FIRST, { count: 2 }).hold).toMatchObject({ reason: 'RestoreOutcomeUnknown' });
  expect(f.steps().map(({ kind }) => kind)).not.toContain('createBackup');
  const restore = f.report(FIRST);
  expect(restore).toMatchObject({ initialRestore: 'pending', dataSource: DATA_SOURCE });
  expect(restore.hold).toBeUndefined();
  expect(f.steps()).toContainEqual({ kind: 'queueClone' });
});

test('a clone that runs on the prepared directory is finished, and is opened again', () => {
  const f = new Fixture({ initialRestore: 'queued' });
  const restore = f.report(PREPARED, { count: 1 });
  expect(restore).toMatchObject({ initialRestore: 'proven', reopening: [{ name: 'orders' }] });
  expect(restore.hold).toBeUndefined();
});

test.each([
  ['has switched to empty directories', EMPTY, []],
  ['is still being loaded by PBM', FIRST, [load('running')]],
  ['could not be loaded by PBM', FIRST, [load('failed')]],
])('a clone that %s is held, and does not run again', (_, data, jobs) => {
  const f = new Fixture({ initialRestore: 'queued', ...active({ source: LOGICAL, switches: false }) });
  expect(f.report(data, { jobs })).toMatchObject({ hold: { reason: 'RestoreOutcomeUnknown' } });
  expect(f.steps()).toMatchObject([{ kind: 'searchStorage' }]);
  expect(JSON.stringify(f.plan().blocks)).toContain('AcceptDataLoss');
});

test('a selective restore that PBM has finished only runs its cleanup', () => {
  const f = new Fixture(active({ source: LOGICAL, namespaces: ['shop.orders'], keeps: 'backup' }));
  expect(f.report(FIRST).hold).toMatchObject({ namespaces: ['shop.orders'] });
  const restore = f.report(FIRST, { jobs: [load('succeeded')] });
  expect(restore.hold).toBeUndefined();
  expect(f.perform().map(({ kind }) => kind)).toContain('unblockWrites');
});

test('a restore that did not switch the members only ends its write block', () => {
  const f = new Fixture(active({ switches: true, keeps: 'backup' }));
  expect(f.report(FIRST).active).toMatchObject({ stage: 'unblockWrites', outcome: { state: 'Failed' } });
  f.perform();
  expect(f.scene().state.restore).toEqual({ keepAllUntil: expect.any(Number), kept: [], ended: [] });
});

test('a clone that had failed stays failed', () => {
  const hold = { reason: 'RestoreFailed', message: 'damaged', namespaces: [] } as const;
  expect(new Fixture({ initialRestore: 'queued', hold }).report(FIRST)).toEqual({
    initialRestore: 'queued',
    hold,
  });
});

test.each([
  ['a snapshot', PREPARED, {}, false],
  ['a logical backup', EMPTY, { jobs: [load('succeeded')] }, false],
  ['a logical backup, with a failure', EMPTY, { jobs: [load('failed')] }, true],
  ['a logical backup, before the load', EMPTY, { term: 1 }, true],
])('a restore from %s that began after the state backup is judged by the members', (_, data, seen, held) => {
  expect(new Fixture({}).report(data, seen).hold !== undefined).toBe(held);
});

test('data that PBM has loaded without a control plane is opened, and its write block ends', () => {
  const { hold, reopening } = new Fixture({}).report(EMPTY, { jobs: [load('succeeded')], term: 1 });
  expect([hold, reopening]).toEqual([undefined, [{ name: 'orders', gone: [], blocked: true }]]);
});

test('an undo that was interrupted before it raised the term is opened again', () => {
  const f = new Fixture({ generation: EPOCH, epoch: EPOCH });
  expect(f.report({ ...FIRST, epoch: 2 * EPOCH, kept: [] }, { term: 3 }).reopening).toHaveLength(1);
});

test('a user can accept the data, except while PBM loads it', () => {
  const f = new Fixture({});
  const request = { uid: 'o' } as Parameters<typeof ACCEPT_INTERRUPTED.begin>[1];
  f.report(EMPTY, { jobs: [load('running')] });
  expect(ACCEPT_INTERRUPTED.waitFor?.(f.scene(), request)).toContain('still restoring');
  f.report(EMPTY);
  f.state = ACCEPT_INTERRUPTED.begin(f.scene(), request).state ?? expect.unreachable();
  expect(f.scene().state.restore?.hold).toBeUndefined();
});
