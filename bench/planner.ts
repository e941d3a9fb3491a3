/** The cost of one state update and plan, for replica sets of 5 to 50 members. */

import type { Desired, Observed, State } from '../src/mongodb/plan/core/types.ts';
import { plan } from '../src/mongodb/plan/plan.ts';
import { advance } from '../src/mongodb/plan/updateState.ts';
import { desired, running, seen } from '../test/support/plan/fixtures.ts';
import { type BenchResult, compared, measured, median } from './lib.ts';

export const name = 'planner';
export const withoutMongodb = true;

const ROUNDS = 2_000;
const SMALL = 5;
const LARGE = 50;

/** A set of any size; at most seven of its members vote (server limit). */
function setOf(size: number): { readonly want: Desired; readonly state: State; readonly reading: Observed } {
  const all = desired({}, size);
  const members = all.members.map((m, i) => (i < 7 ? m : { ...m, votes: 0 as const, priority: 0 }));
  const want = { ...all, members };
  const state = running(want);
  const states = members.map((_, i) => (i === 0 ? ('PRIMARY' as const) : ('SECONDARY' as const)));
  return { want, state, reading: seen(state, want, states) };
}

/** The median in microseconds. With `change`, the spec differs from the running members. */
function decision(size: number, change: Partial<Desired>): number {
  const { want, state, reading } = setOf(size);
  const wanted = { ...want, ...change };
  const took: number[] = [];
  for (let i = 0; i < ROUNDS; i++) {
    // A new observation each time, as in a reconcile, so that no cache applies.
    const fresh = { ...reading, members: [...reading.members] };
    const started = performance.now();
    plan(fresh, wanted, advance(state, wanted, fresh, i), i);
    took.push((performance.now() - started) * 1_000);
  }
  return median(took.slice(ROUNDS / 4));
}

export async function run(): Promise<readonly BenchResult[]> {
  const results: BenchResult[] = [];
  const cases = [
    ['at rest', {}],
    ['with a rollout to plan', { mongodConfig: { setParameter: { ttlMonitorSleepSecs: 30 } } }],
  ] as const;
  for (const [what, change] of cases) {
    decision(LARGE, change); // code is compiled
    const [small, large] = [decision(SMALL, change), decision(LARGE, change)];
    results.push(measured(`planner: a decision for ${LARGE} members ${what}`, large, 'µs', { below: 1_000 }));
    results.push(
      compared(
        `planner: ${LARGE} members against ${SMALL}, each, ${what}`,
        large / LARGE,
        'µs',
        small / SMALL,
        {
          ratioAtMost: 1.3,
        },
      ),
    );
  }
  return results;
}
