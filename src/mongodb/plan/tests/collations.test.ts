import { expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../test/support/plan/play.ts';
import { type CollationUse, describeConflict, mergeUses } from '../../../model/mongodb/collation.ts';
import { views } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { CollationReading } from '../core/types.ts';
import { plan } from '../plan.ts';
import { collationProblems } from '../protection/restore/checks.ts';
import type { RestoreSource } from '../protection/restore/types.ts';
import { buildWarnings } from '../status/buildWarnings.ts';
import { advance } from '../updateState.ts';

const [OLD, NEW] = ['7.0.34', '7.0.48'];
const use: CollationUse = { icu: 75, count: 1, objects: [{ kind: 'index', namespace: 'a.b', index: 'x_1' }] };
const clean = { use: { icu: 75, count: 0, objects: [] } };

function upgrade(
  readings: readonly Partial<CollationReading>[],
  builds: Record<string, number> = { [OLD]: 75, [NEW]: 57 },
): PlannerInput {
  const play = new Play(desired({ version: OLD }));
  const { members } = play.state;
  const observed = {
    ...play.reading(),
    icu: Object.fromEntries(members.map(({ host }) => [host, builds])),
    preflights: members.map(({ name, host }) => ({
      member: name,
      host: host ?? '',
      facts: { kind: 'succeeded', result: {} } as const,
    })),
    collations: readings.map((reading, i) => ({
      member: `orders-${i}`,
      replicaSet: 'orders',
      version: OLD,
      ...reading,
    })),
  };
  const wanted = desired({ version: NEW });
  const state = advance(play.state, wanted, observed, 1000);
  return { observed, desired: wanted, state, now: 1000, all: views(state, observed) };
}

test.each<[string, Parameters<typeof upgrade>, string]>([
  ['no collations', [[clean, clean, clean]], 'VersionChanged'],
  ['an index that only a delayed member still has', [[clean, clean, { use }]], 'IncompatibleCollation'],
  ['a catalog that is being read', [[clean, { pending: 'reading' }, clean]], 'OperationRunning'],
  ['one member that cannot be read', [[clean, clean, {}]], 'VersionChanged'],
  ['no member that can be read', [[{}, {}, {}]], 'OperationRunning'],
  ['the same ICU', [[{ use }], { [OLD]: 75, [NEW]: 75 }], 'VersionChanged'],
  ['a build without symbols', [[{ use }], { [OLD]: 75, [NEW]: 0 }], 'VersionChanged'],
  ['a build that is not reported yet', [[], { [OLD]: 75 }], 'OperationRunning'],
])('an upgrade with %s', (_, args, reason) => {
  const input = upgrade(...args);
  const { act, blocks, waits } = plan(input.observed, input.desired, input.state, input.now);
  expect(act?.because ?? blocks[0]?.by ?? waits[0]?.on).toBe(reason);
});

test('members with different builds get a warning', () => {
  const input = upgrade([]);
  const members = input.state.members.map((member, i) =>
    i === 2 ? { ...member, deployedVersion: NEW } : member,
  );
  expect(buildWarnings({ ...input, state: { ...input.state, members } })[0]?.message).toContain(
    'ICU 75 on orders-0 and orders-1; ICU 57 on orders-2',
  );
});

test.each([
  [['a.*'], 1, 1],
  [['a.other'], 1, 0],
  [['a.other'], 50_000, 1],
])(
  'a restore of %j from a backup with %i collated objects has %i problems',
  (namespaces, count, problems) => {
    const source = { settings: { collation: { ...use, count } } } as RestoreSource;
    expect(collationProblems(upgrade([], { [OLD]: 57 }), { source, namespaces })).toHaveLength(problems);
  },
);

test('an index on two shards is named once', () => {
  expect(describeConflict(mergeUses(use, { ...use, count: 3 }), NEW, 57)).toMatch(
    /: index x_1 of a.b and 2 more$/,
  );
});
