import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { seen } from '../../../../../test/support/plan/fixtures.ts';
import { MINUTE } from '../../../../base/units.ts';
import { withViews } from '../../core/planner.ts';
import { specForBackup } from './cloneSpec.ts';
import { newConfig } from './members.ts';
import { trackRestores } from './progress.ts';
import {
  foreignSystemUsers,
  keptSettings,
  plannedSettingsNotes,
  reportedConcerns,
  wantedCluster,
  wantedConfig,
} from './settings.ts';
import { newRestore, withRestore } from './state.ts';
import type { RestoreSource } from './types.ts';

const MEMBER = { votes: 1, priority: 1, hidden: false, secondaryDelaySecs: 0, tags: {} } as const;
const TAGGED = ['a', 'a', 'b'].map((dc) => ({ ...MEMBER, tags: { dc } }));
const MODES = { multiDC: { dc: 2 } };

function sourceWith(set = {}, settings = {}): RestoreSource {
  const recorded = {
    name: 'orders',
    settings: {},
    writeConcernMajorityJournalDefault: true,
    members: [MEMBER, MEMBER, MEMBER],
    options: {},
    ...set,
  };
  return {
    namespace: 'default',
    name: 'nightly',
    pbmName: 'n',
    physical: false,
    storage: 's3',
    prefix: 'other',
    database: 'orders',
    replicaSets: [{ name: 'orders', shardIndex: null }],
    version: '8.0.23',
    fcv: '8.0',
    restoreTo: 0,
    restorableUntil: null,
    settings: {
      replicaSets: [recorded],
      cluster: {},
      authenticationMechanisms: [],
      systemUserPrefix: '',
      users: [],
      userCount: 0,
      ttlCollections: [],
      ttlCollectionCount: 0,
      ...settings,
    },
  };
}

function sceneWith({ tagged = false, clone = false } = {}) {
  const f = new BackupFixture();
  const { desired, state, ...scene } = f.scene();
  return {
    ...scene,
    desired: tagged ? { ...desired, members: TAGGED } : desired,
    state: clone ? withRestore(state, { initialRestore: 'queued' }) : state,
  };
}

const notes = (source: RestoreSource, scene = sceneWith()) =>
  plannedSettingsNotes(scene, { source, namespaces: [] });

test('a restore that changes no setting names none', () => {
  expect(notes(sourceWith())).toEqual([]);
  expect(
    notes(
      sourceWith({ members: TAGGED, settings: { getLastErrorModes: MODES } }),
      sceneWith({ tagged: true }),
    ),
  ).toEqual([]);
});

test.each([
  ['an oplog size', { options: { 'replication.oplogSizeMB': 2048 } }, {}, 'replication.oplogSizeMB: 2048'],
  [
    'a delayed member',
    { members: [{ ...MEMBER, priority: 0, secondaryDelaySecs: 60 }] },
    {},
    'secondaryDelaySecs: 60',
  ],
  ['a write concern mode', { settings: { getLastErrorModes: MODES } }, {}, 'write concern modes multiDC'],
  [
    'a default write concern',
    {},
    { cluster: { defaultWriteConcern: '{"w":5}' } },
    'majority instead of w: 5',
  ],
  ['a user with the name of a system user', {}, { users: ['admin.backup'] }, 'admin.backup'],
])('the plan of a clone names %s that it cannot have', (_, set, settings, text) => {
  expect(notes(sourceWith(set, settings), sceneWith({ clone: true }))).toEqual([
    expect.stringContaining(text),
  ]);
});

test('A12.8 a backup without a record says so, except for selected collections', () => {
  const { settings: _, ...source } = sourceWith();
  expect(notes(source)).toEqual([expect.stringContaining('has no record of its settings')]);
  expect(plannedSettingsNotes(sceneWith(), { source, namespaces: ['shop.*'] })).toEqual([]);
});

test('an existing database keeps its replica set settings and gains the modes of the backup; a clone gets all', () => {
  const source = sourceWith({ settings: { chainingAllowed: false, getLastErrorModes: MODES } });
  const settings = {
    orders: { chainingAllowed: true, replicaSetId: 'x', getLastErrorModes: { one: { dc: 1 } } },
  };
  expect(wantedConfig(sceneWith({ tagged: true }), { source, settings }, 'orders').settings).toEqual({
    chainingAllowed: true,
    getLastErrorModes: { ...MODES, one: { dc: 1 } },
  });
  expect(
    wantedConfig(sceneWith({ tagged: true, clone: true }), { source, settings }, 'orders').settings,
  ).toEqual({
    chainingAllowed: false,
    getLastErrorModes: MODES,
  });
});

test.each([
  ['a tag that another member has', 0, true, [1, 1], MODES],
  ['the only member with its tag', 2, true, [1, 1, 0], MODES],
  ['the only member with its tag, for replSetInitiate', 2, false, [1, 1], {}],
])('a new config keeps the modes without a member with %s', (_, absent, seeded, votes, modes) => {
  const scene = sceneWith({ tagged: true });
  const members = scene.state.members.filter((_, index) => index !== absent);
  const config = newConfig(scene, members, { settings: { getLastErrorModes: MODES } }, { seeded });
  expect(config.members.map((row) => row.votes)).toEqual(votes);
  expect(config.settings).toEqual({ getLastErrorModes: modes });
});

test("a clone drops the system users of an adopted source, and an own backup's users stay", () => {
  const scene = sceneWith();
  const { settings: _, ...unrecorded } = sourceWith();
  for (const source of [sourceWith({}, { systemUserPrefix: 'belay-' }), unrecorded])
    expect(foreignSystemUsers(scene, source)).toContain('belay-userAdmin');
  expect(foreignSystemUsers(scene, sourceWith())).toEqual([]);
  expect(foreignSystemUsers(scene, { ...unrecorded, prefix: scene.state.backupPrefix })).toEqual([]);
});

test('the spec of a clone has the storage options, the tags and the mechanisms of the record', () => {
  const options = {
    'storage.wiredTiger.engineConfig.journalCompressor': 'zstd',
    'setParameter.maxBSONDepth': 250,
  };
  const { settings } = sourceWith(
    { members: TAGGED, options },
    { authenticationMechanisms: ['SCRAM-SHA-1'] },
  );
  const source = {
    uid: 'u',
    name: 'orders',
    type: 'ReplicaSet',
    replicaSets: [{ name: 'orders', role: 'replicaSet' }],
  } as const;
  const backup = { type: 'logical', status: { source, settings, featureCompatibilityVersion: '8.0' } };
  expect(specForBackup(backup, 3, undefined, {})).toEqual({
    type: 'ReplicaSet',
    version: '8.0',
    members: 3,
    memberConfig: TAGGED.map(({ tags }) => ({ tags })),
    additionalMongodConfig: { storage: { wiredTiger: { engineConfig: { journalCompressor: 'zstd' } } } },
    security: { authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1'] } },
  });
  expect(specForBackup(backup, 1, undefined, {})).not.toHaveProperty('memberConfig');
});

test('A12.8 a snapshot that cannot be checked after the switch fails, and is not rolled back over new writes', () => {
  const f = new BackupFixture();
  const source = { ...sourceWith(), snapshot: { id: 'ab', filesBytes: 1 } };
  const request = {
    uid: 'r',
    name: 'back',
    source,
    time: null,
    namespaces: [],
    switches: true,
    keeps: 'directories',
    keepForMillis: 60 * MINUTE,
  } as const;
  const kept = { uid: 'r', name: 'back', namespaces: [], at: f.now, until: f.now, backup: 'safety' };
  f.state = withRestore(f.state, {
    active: { ...newRestore(request, f.now), stage: 'checkResult', touched: true },
    kept: [kept],
  });
  f.observed = {
    restores: [request],
    restoreUids: ['r'],
    members: seen(f.state, f.desired, [null, null, 'SECONDARY']).members,
  };
  for (let minute = 0; minute < 10; minute++) {
    f.scene();
    f.now += MINUTE;
  }
  const { ended, hold, kept: after } = f.scene().state.restore ?? {};
  expect(ended).toMatchObject([
    {
      state: 'Failed',
      message: expect.stringMatching(/^could not check the result.*serves the restored data.*can be undone/),
    },
  ]);
  expect([ended?.[0]?.rolledBack, hold, after?.[0]?.expired]).toEqual([undefined, undefined, undefined]);
});

test("a secondary's report does not bring back a default concern that the primary has unset", () => {
  const scene = sceneWith();
  const defaultConcerns = { defaultReadConcern: { level: 'majority' } };
  const all = scene.all.map((view, index) => ({
    ...view,
    database: view.database && { ...view.database, replication: index === 0 ? {} : { defaultConcerns } },
  }));
  expect(reportedConcerns({ ...scene, all })).toBeUndefined();
  expect(reportedConcerns({ ...scene, all: all.slice(1) })).toEqual(defaultConcerns);
});

test.each([
  ['suspendUsers', false],
  ['restoreData', true],
])('a restore in place records the default concerns before %s', (stage, physical) => {
  const scene = sceneWith();
  const defaultConcerns = { defaultWriteConcern: { w: 2 } };
  const [primary, ...others] = structuredClone(scene.observed.members);
  Object.assign(primary!.facts!.database!, { replication: { defaultConcerns } });
  Object.assign(primary!.facts!.backup!, { requests: [{ id: 'attachStorage-r', state: 'succeeded' }] });
  const request = {
    uid: 'r',
    name: 'back',
    source: { ...sourceWith(), physical },
    time: null,
    namespaces: [],
    switches: false,
    keeps: 'nothing',
  } as const;
  const job = { member: 'orders-0', serviceId: scene.state.members[0]!.serviceId!, accepted: true };
  const state = withRestore(scene.state, {
    active: { ...newRestore(request, scene.now), stage: 'attachStorage', job },
  });
  const observed = { ...scene.observed, members: [primary!, ...others] };
  const active = trackRestores(withViews({ ...scene, state, observed })).restore!.active!;
  expect(active.stage).toBe(stage);
  expect(wantedCluster(scene, { ...active, touched: true })).toEqual({ defaultWriteConcern: '{"w":2}' });
});

test('a rollback does not keep the default concerns that the failed restore has set', () => {
  const scene = sceneWith();
  const replication = { defaultConcerns: { defaultWriteConcern: { w: 2 } } };
  const all = scene.all.map((view) => ({
    ...view,
    database: view.database && { ...view.database, replication },
  }));
  expect(keptSettings({ ...scene, all }, { source: null, touched: true }).defaultConcerns).toBeUndefined();
});
