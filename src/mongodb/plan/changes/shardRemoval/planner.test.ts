import { expect, test } from 'vitest';
import { host, observed, sharded } from '../../../../../test/support/plan/fixtures.ts';
import { GIB, HOUR } from '../../../../base/units.ts';
import type { DrainFacts } from '../../../../protocol/shardRemoval.ts';
import { withLeavingShards } from '../../core/activity/shardRemoval.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { Plan } from '../../core/decisions.ts';
import { initialState } from '../../core/state.ts';
import type { Desired } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { detailedPreview, perform } from '../../preview/preview.ts';
import { withBackup } from '../../protection/backup/state.ts';
import { status } from '../../status/status.ts';
import { disruptionsOf, guard, startStep, underWay } from '../../steps.ts';
import { updateShardRemoval } from './state.ts';

const three = sharded({}, { shards: 3 });
const hosts = [host('db1', { executables: { mongod: [three.version], mongos: [three.version] } })];
const created = detailedPreview(observed({ hosts }), three, initialState(three), 0);
const [S0, S1, S2] = ['events-s0', 'events-s1', 'events-s2'];
const NO_DATA = { diskBytes: 0, chunks: 0, collectionCount: 0, databaseCount: 0 };
const NO_NAMES = { zones: [], jumbo: [], unbalanced: [], unregistered: [], collections: [], databases: [] };
const SHOP = { databases: [{ name: 'shop', bytes: 1 }], databaseCount: 1 };
const small = { name: 'shop.small', bytes: 1, tracked: false };

interface Case {
  readonly keep?: number;
  readonly draining?: readonly string[];
  readonly fcv?: string;
  readonly facts?: Partial<DrainFacts>;
  readonly spec?: Partial<Desired>;
}

function clusterOf({ keep = 2, draining = [S2], fcv = '8.0', facts, spec }: Case = {}): Cluster {
  const replicaSets = created.state.replicaSets.map((set) => ({ ...set, fcv }));
  const lastMove = { at: 0, generation: three.generation, locked: [] };
  const state = {
    ...created.state,
    replicaSets,
    lastMove,
    ...(draining.length > 0 && { drainingShards: draining }),
  };
  const shards = [S0, S1, S2].map((name) => ({ name, draining: draining.includes(name) }));
  const volume = { id: 'v', totalBytes: 100 * GIB, freeBytes: 60 * GIB };
  const members = created.observed.members.map((m) => ({ ...m, facts: m.facts && { ...m.facts, volume } }));
  return {
    state,
    desired: withLeavingShards(
      { ...three, ...spec, sharded: { ...three.sharded!, shardCount: keep, keptShards: keep } },
      state,
    ),
    observed: {
      ...created.observed,
      members,
      drain: { facts: { shards, ...NO_DATA, ...NO_NAMES, ...facts } },
    },
  };
}

const planOf = ({ observed, desired, state }: Cluster): Plan => plan(observed, desired, state, HOUR);

function previewOf(given: Case): readonly string[] {
  const { observed, desired, state } = clusterOf(given);
  const { steps, converges } = detailedPreview(observed, desired, state, HOUR);
  expect(converges).toBe(true);
  return steps.map(({ verb, targets }) => `${verb} ${targets[0]}`);
}

test('shards drain together and leave from the end, and each keeps its members until then', () => {
  const steps = previewOf({
    keep: 1,
    draining: [],
    facts: { chunks: 9, ...SHOP, collections: [small], collectionCount: 1 },
  });
  expect(steps.slice(0, 5)).toEqual([
    `drainShard ${S2}`,
    `drainShard ${S1}`,
    'moveData cluster',
    'moveData cluster',
    `removeShard ${S2}`,
  ]);
  expect(steps.indexOf(`deleteRuntime ${S1}-0`)).toBeGreaterThan(steps.indexOf(`removeShard ${S1}`));
  expect(steps.filter((step) => step.startsWith('deleteVolume'))).toHaveLength(6);
});

test.each<[Partial<DrainFacts>, string]>([
  [{ zones: ['US'] }, 'no remaining shard is in zone US'],
  [{ jumbo: ['shop.a'] }, 'jumbo chunks of shop.a'],
  [{ unbalanced: ['shop.a'] }, 'balancing is disabled for shop.a'],
  [{ diskBytes: 18 * GIB }, 'is free on events-s0 and events-s1'],
  [{ unregistered: ['own.notes'] }, 'directly written collections own.notes'],
  [
    { missingIndexes: [{ collection: 'shop.a', to: S0, indexes: ['a_1'] }] },
    'events-s0 lacks the index a_1 of shop.a',
  ],
  [{ withoutShardKeyIndex: ['shop.a'] }, 'shop.a has no index on its shard key'],
  [{ shards: [] }, 'MongoDB lists no other shard'],
])('no drain starts with %j', (facts, cause) => {
  expect(planOf(clusterOf({ draining: [], facts }))).toMatchObject({
    act: null,
    blocks: [{ by: 'CannotRemoveShard', detail: expect.stringContaining(cause) }],
  });
});

test.each<[string, number, typeof small, string]>([
  ['7.0', 1, small, 'movePrimary'],
  ['8.0', 24, small, 'moveCollection'],
  ['8.0', 50_000, small, 'movePrimary'],
  ['8.0', 50_000, { ...small, bytes: GIB }, 'moveCollection'],
  ['8.0', 50_000, { ...small, tracked: true }, 'moveCollection'],
])('on %s with %i collections, %j uses %s', (fcv, collectionCount, collection, command) => {
  const facts = { ...SHOP, collectionCount, collections: [collection] };
  expect(planOf(clusterOf({ fcv, facts })).act?.steps).toMatchObject([{ move: { command }, to: S0 }]);
});

const move = { command: 'movePrimary', name: 'shop' } as const;
const failure = { move, message: 'no space', count: 1, ageMillis: 0 };
const windows = [{ cron: '0 12 * * *', timeZone: 'UTC', durationMillis: HOUR, text: 'noon' }];

test.each<[string, Case]>([
  ['moving database shop', { facts: { moving: move } }],
  ['database shop needs about', { facts: { ...SHOP, databases: [{ name: 'shop', bytes: 9 * GIB }] } }],
  ['still coordinates', { facts: { coordinator: S2 } }],
  ['failed: no space', { facts: { ...SHOP, failure } }],
  ['cannot be removed: the move', { facts: { ...SHOP, failure: { ...failure, count: 3 } } }],
  ['shop waits for the maintenance window', { facts: SHOP, spec: { windows } }],
  [`${S2} waits for the maintenance window`, { spec: { windows } }],
])('a drain reports "%s"', (text, given) => {
  const { act, waits, blocks } = planOf(clusterOf(given));
  expect([act, ...[...waits, ...blocks].map(({ detail }) => detail)]).toEqual([
    null,
    expect.stringContaining(text),
  ]);
});

test('nothing is removed without a report', () => {
  const cluster = clusterOf();
  const observed = { ...cluster.observed, drain: { problem: 'timeout' } };
  expect(planOf({ ...cluster, observed })).toMatchObject({ act: null, converged: false });
});

test('a higher count cancels on 8.3, and otherwise adds shards with new members after the removal', () => {
  expect(planOf(clusterOf({ keep: 3, fcv: '8.3', draining: [S2, S1] })).act?.steps).toMatchObject([
    { kind: 'stopDraining', replicaSet: S1 },
  ]);
  const steps = previewOf({ keep: 4, draining: [S2, S1], facts: { chunks: 1 } });
  expect(steps.filter((step) => /Shard|import/.test(step))).toEqual([
    `removeShard ${S2}`,
    `removeShard ${S1}`,
    `import ${S1}-3`,
    ...[S1, S2, 'events-s3'].map((name) => `addShard ${name}`),
  ]);
});

test.each<[string, number, boolean | null, string]>([
  ['a lost drain is sent again', 2, false, 'drainShard'],
  ['a lost drain is cancelled on any version', 3, false, 'stopDraining'],
  ['an unanswered removal is confirmed', 2, null, 'removeShard'],
  ['an unanswered removal is too late to cancel', 3, null, 'removeShard'],
])('%s', (_, keep, draining, kind) => {
  const shards = [{ name: S0, draining: false }, ...(draining === null ? [] : [{ name: S2, draining }])];
  expect(planOf(clusterOf({ keep, facts: { shards } })).act?.steps).toMatchObject([{ kind, replicaSet: S2 }]);
});

test('the guard refuses a drain that has been reverted or has become impossible', () => {
  const step = planOf(clusterOf({ draining: [] })).act!.steps[0]!;
  const refusals = [{}, { keep: 3 }, { facts: { zones: ['US'] } }].map((change) => {
    const { observed, desired, state } = clusterOf({ draining: [], ...change });
    return guard(step, observed, desired, startStep(state, step, 'id', HOUR), HOUR)?.reason;
  });
  expect(refusals).toEqual([undefined, 'Stale', 'Stale']);
});

test.each<[Partial<Desired>, string]>([
  [{ tlsMode: 'preferTLS' }, `reload ${S2}-`],
  [{ suspend: true }, 'deleteRuntime'],
  [{ deleting: { keepVolumes: false } }, 'forget'],
])('%j does not wait for a drain', (spec, step) => {
  expect(previewOf({ spec, facts: { chunks: 1 } }).join()).toContain(step);
});

test('a drain stalls an hour after its last migration', () => {
  const cluster = clusterOf({ facts: { chunks: 1, lastMigrationAt: 50 * HOUR } });
  const input = { ...cluster, plan: planOf(cluster), warnings: [] };
  const before = status({ ...input, now: HOUR, before: null });
  const reasons = [50.5, 51].map(
    (hours) => status({ ...input, now: hours * HOUR, before }).blocks?.[0]?.reason,
  );
  expect(reasons).toEqual([undefined, 'Stalled']);
});

test('a unique key blocks a move at once, and a new spec repeats it', () => {
  const move = { command: 'moveCollection', name: small.name } as const;
  const facts = {
    collections: [small],
    collectionCount: 1,
    failure: { ...failure, move, duplicateKey: true },
  };
  expect(planOf(clusterOf({ facts })).blocks[0]?.fix).toContain('reshardingOplogBatchTaskCount');
  const spec = { generation: three.generation + 1 };
  const { observed, desired, state } = clusterOf({ facts, spec });
  const step = planOf({ observed, desired, state }).act!.steps[0]!;
  expect(step).toMatchObject({ move });
  expect(guard(step, observed, desired, startStep(state, step, 'id', HOUR), HOUR)).toBeNull();
});

test('movePrimary locks both primaries until it is seen to have ended', () => {
  const cluster = clusterOf({ facts: SHOP });
  const { observed, desired, state } = cluster;
  const step = planOf(cluster).act!.steps[0]!;
  const primaries = [`${S2}-0`, `${S0}-0`];
  expect(disruptionsOf(step, state, observed, desired).map(({ member }) => member)).toEqual(primaries);
  const held = [
    clusterOf({ facts: { moving: move } }).observed,
    { ...observed, drain: { problem: 'timeout' } },
    observed,
  ].map((next) => underWay(updateShardRemoval(startStep(state, step, 'id', HOUR), next), desired));
  expect(held).toEqual([primaries, primaries, []]);
});

test('no drain starts while a database is moving, because its destination may be that shard', () => {
  const cluster = clusterOf({ keep: 1, facts: { ...SHOP, moving: move } });
  expect(planOf(cluster)).toMatchObject({ act: null, waits: [{ on: 'MovingData' }] });
});

test('the removal waits for the archive, and the members stay until their oplog is archived', () => {
  const cluster = clusterOf();
  const withArchive = (fields: object): Cluster => ({
    ...cluster,
    state: withBackup(cluster.state, { archive: { window: HOUR, pruned: {}, ...fields } }),
  });
  expect(planOf(withArchive({ behind: 'no answer' }))).toMatchObject({
    act: null,
    waits: [{ on: 'WaitingForArchive' }],
  });
  const current = withArchive({});
  const removed = perform(current, planOf(current).act?.steps ?? [], HOUR);
  expect(planOf(removed)).toMatchObject({ act: null, waits: [{ on: 'WaitingForArchive' }] });
  const { steps, converges } = detailedPreview(current.observed, current.desired, current.state, HOUR);
  expect([steps.at(-1)?.verb, converges]).toEqual(['deleteVolume', true]);
});

test('the removal waits while a restore can be undone', () => {
  const cluster = clusterOf();
  const withKept = (expired: boolean): Cluster => {
    const kept = [{ uid: 'r', name: 'back', until: 1000 * HOUR, expired }];
    return { ...cluster, state: { ...cluster.state, restore: { kept } as never } };
  };
  expect(planOf(withKept(false))).toMatchObject({ act: null, waits: [{ on: 'UndoAvailable' }] });
  expect(planOf(withKept(true)).waits).not.toContainEqual(expect.objectContaining({ on: 'UndoAvailable' }));
});
