import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../test/support/plan/backups.ts';
import type { MemberView } from '../core/interpret.ts';
import { memberHost } from '../core/topology.ts';
import { waitingBuildProblems } from './waitingBuilds.ts';

type Database = Partial<NonNullable<MemberView['database']>>;
const BUILD = { namespace: 'items', indexes: ['a_1'] };

/** The first member is primary, and has the votes of the first `votes` members. */
function messages(
  votes: number,
  needsAllVoters: boolean,
  ...secondaries: readonly Database[]
): readonly string[] {
  const input = new BackupFixture().scene();
  const ready = input.all.slice(0, votes).flatMap(({ member }) => memberHost(member) ?? []);
  const stuckWork = {
    indexBuilds: [{ ...BUILD, namespace: 'shop.items', needsAllVoters, ready }],
    migrations: [],
  };
  const all = input.all.map((view, i) => ({
    ...view,
    facts: view.facts && { ...view.facts, stuckWork },
    database: view.database && { ...view.database, ...secondaries[i - 1] },
  }));
  return waitingBuildProblems({ ...input, all }).map(({ message }) => message);
}

const building = { indexBuilds: [BUILD] };
const draining = { indexBuilds: [{ ...BUILD, draining: true }] };
const locked = { replication: { fsyncLocked: true } };

test.each<[number, boolean, readonly Database[], string | null]>([
  [1, true, [building, building], null],
  [1, true, [building, locked], 'waits for orders-2, which is under fsyncLock'],
  [1, false, [building, locked], null],
  [2, true, [{}, draining], 'waits for orders-2, which is healthy, but has not voted'],
  [3, true, [], 'waits for a member that has left'],
])('with %i votes, all voters needed: %s, and %j, the problem is: %s', (votes, all, secondaries, text) => {
  expect(messages(votes, all, ...secondaries)).toEqual(text === null ? [] : [expect.stringContaining(text)]);
});
