import { expect, test } from 'vitest';
import { makeRng } from '../../../../base/rng.ts';
import { keptPrefix } from './journal.ts';
import { FIRST_STEP, nextStep, type SwapFacts, type SwapStep } from './swapOrder.ts';

interface World {
  copies: { isRenamed: boolean; target: string | undefined; step: { obstacle?: string } }[];
  hasBegun: boolean;
  hasChanges: boolean;
  isCurrent: boolean;
  awaitsTransactions: boolean;
}

const world = (count: number, change: Partial<World> = {}): World => ({
  copies: Array.from({ length: count }, () => ({ isRenamed: false, target: 'uuid', step: {} })),
  hasBegun: false,
  hasChanges: true,
  isCurrent: false,
  awaitsTransactions: false,
  ...change,
});

/** Plays the steps, each of which succeeds unless `disturb` returns another result. */
function play(facts: World, disturb: (step: SwapStep) => 'busy' | 'refused' | undefined = () => undefined) {
  const steps: string[] = [];
  for (let step = FIRST_STEP; step.kind !== 'finish';) {
    step = nextStep(step, facts satisfies SwapFacts);
    steps.push(step.kind === 'rename' ? `rename ${step.copy}` : step.kind);
    if (step.kind === 'prepare') facts.hasChanges = false;
    if (step.kind === 'catchUp') facts.isCurrent = true;
    const result = step.kind === 'giveUp' ? 'refused' : disturb(step);
    const copy = facts.copies[step.copy ?? -1];
    if (result === 'refused') {
      if (copy === undefined || !facts.hasBegun) break;
      copy.step.obstacle = 'refused';
      step = { ...step, kind: 'refused' };
    } else if (step.kind === 'rename' && result !== 'busy') facts.hasBegun = copy!.isRenamed = true;
  }
  return steps;
}

const SETTLE = ['prepare', 'awaitIndexBuilds', 'catchUp'];
const START = ['prepare', 'awaitTransactions', ...SETTLE];

test('all copies are prepared before the first rename, and nothing comes between the renames', () => {
  expect(play(world(2))).toEqual([...START, 'markStart', 'rename 0', 'rename 1', 'finish']);
});

test('a member that continues a swap skips the finished renames, and waits for no transaction', () => {
  const facts = world(2, { hasBegun: true });
  facts.copies[0]!.isRenamed = true;
  expect(play(facts)).toEqual(['prepare', ...SETTLE, 'rename 1', 'finish']);
});

test('while the first rename is busy, the journal does not say that the swap has begun', () => {
  const steps = play(world(1), ({ kind, attempts }) =>
    kind === 'rename' && attempts === 0 ? 'busy' : undefined,
  );
  expect(steps.slice(START.length)).toEqual([
    'markStart',
    'rename 0',
    'unmarkStart',
    'pause',
    'markStart',
    'rename 0',
    'finish',
  ]);
});

test('a sharded cluster waits for long transactions before each rename', () => {
  const steps = play(world(2, { awaitsTransactions: true }));
  expect(steps.slice(START.length)).toEqual([
    'awaitTransactions',
    'markStart',
    'rename 0',
    'awaitTransactions',
    'rename 1',
    'finish',
  ]);
});

test('a refused rename leaves the later collections to be swapped', () => {
  const steps = play(world(3), ({ kind, copy }) => (kind === 'rename' && copy === 1 ? 'refused' : undefined));
  expect(steps.slice(-4)).toEqual(['rename 0', 'rename 1', 'rename 2', 'finish']);
});

test('a definition that keeps changing ends the swap before any rename', () => {
  const facts = world(1);
  const steps = play(facts, ({ kind }) => {
    facts.hasChanges ||= kind === 'catchUp';
    return undefined;
  });
  expect(steps.at(-1)).toBe('giveUp');
  expect(steps).not.toContain('markStart');
});

test('a swap without an ordinary collection still marks its start', () => {
  expect(play(world(0))).toEqual([...START, 'markStart', 'finish']);
});

test('whatever happens between the steps, only a prepared and current copy is renamed, in a marked swap', () => {
  let renames = 0;
  for (let seed = 0; seed < 500; seed++) {
    const rng = makeRng(seed);
    const facts = world(1 + rng.below(5), { hasBegun: rng.chance(0.3), awaitsTransactions: rng.chance(0.3) });
    let isMarked = facts.hasBegun;
    const steps = play(facts, ({ kind, copy }) => {
      if (kind === 'markStart' || kind === 'unmarkStart') isMarked = kind === 'markStart';
      if (kind === 'pause') expect(isMarked).toBe(facts.hasBegun);
      if (kind === 'rename') {
        renames++;
        expect({ seed, isMarked, ...facts }).toMatchObject({
          isMarked: true,
          hasChanges: false,
          isCurrent: true,
        });
        expect(facts.copies[copy!]).toEqual({ isRenamed: false, target: 'uuid', step: {} });
      }
      if (kind === 'markStart' || kind === 'finish') return undefined;
      facts.hasChanges ||= rng.chance(0.1);
      facts.isCurrent &&= kind === 'catchUp' || rng.chance(0.7);
      if (kind === 'prepare' && rng.chance(0.05)) rng.pick(facts.copies).target = undefined;
      return rng.chance(0.03) ? 'refused' : rng.chance(0.4) ? 'busy' : undefined;
    });
    const pending = facts.copies.filter(
      ({ isRenamed, target, step }) => !isRenamed && target && !step.obstacle,
    );
    if (steps.at(-1) === 'finish') expect(pending).toEqual([]);
  }
  expect(renames).toBeGreaterThan(1_000);
});

test('the example of README.md renames only the ordinary collection', () => {
  const facts = world(3);
  for (const viewOrTimeSeries of facts.copies.slice(1)) viewOrTimeSeries.target = undefined;
  expect(play(facts).join(' ')).toBe(
    'prepare awaitTransactions prepare awaitIndexBuilds catchUp markStart rename 0 finish',
  );
  const attempt = { name: 'belay.restoring.9f2c41d07ab35e68.c41e77a0', databases: ['shop'], isInAdmin: true };
  expect(keptPrefix(attempt)).toBe('belay.replaced.9f2c41d07ab35e68.c41e77a0');
});
