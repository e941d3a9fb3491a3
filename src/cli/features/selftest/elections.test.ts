import type { MongoClient } from 'mongodb';
import { expect, test } from 'vitest';
import { Attempt } from './checklist.ts';
import { withoutElection } from './elections.ts';

/** `ids` are the election ids before and after each try. */
function run(ids: string, outcomes: readonly (string | Error)[], restarted: readonly string[] = []) {
  const attempt = new Attempt(new AbortController().signal);
  const left = [...ids];
  const result = withoutElection(
    {
      electionId: async () => left.shift() ?? '',
      processes: async () => new Map(),
      restartedSince: async () => restarted,
      withClient: (_, work) => work({} as MongoClient),
    },
    attempt,
    async (_, repetition) => {
      const outcome = outcomes[repetition];
      if (outcome instanceof Error) throw outcome;
      return outcome;
    },
  );
  return { attempt, result };
}

test.each([['stale'], [new Error('not primary')]])('an election discards the outcome %s', async (first) => {
  const { attempt, result } = run('1222', [first, 'fresh']);
  expect(await result).toBe('fresh');
  expect(attempt.note).toBe('repeated after an unplanned election');
});

test('an error without an election is not retried', async () => {
  await expect(run('11', [new Error('refused'), 'fine']).result).rejects.toThrow('refused');
});

test.each([
  ['with', '1222'],
  ['without', '11'],
])('a crash is a failure %s an election', async (_, ids) => {
  await expect(run(ids, ['fine', 'fine'], ['a-0']).result).rejects.toThrow('a-0 restarted unexpectedly');
});

test('elections without end are a failure', async () => {
  await expect(run('122334', ['a', 'b', 'c']).result).rejects.toThrow('interrupted each of 3 tries');
});
