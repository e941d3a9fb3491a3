import { expect, test } from 'vitest';
import { type RetryPolicy, retry } from './retry.ts';

const TEMPORARY = { pause: 0, isTemporary: (error: unknown) => error === 'busy' };

/** Fails with each of the errors, and then succeeds. */
async function outcome(policy: RetryPolicy, errors: readonly string[]): Promise<[unknown, number]> {
  let calls = 0;
  const work = async (): Promise<string> => (errors[calls++] ? Promise.reject(errors[calls - 1]) : 'done');
  return [await retry(policy, work).catch((error: unknown) => error), calls];
}

test.each([
  ['temporary errors pass', { attempts: 3 }, ['busy', 'busy'], ['done', 3]],
  ['another error ends it', { attempts: 3 }, ['busy', 'refused'], ['refused', 2]],
  ['the attempts are used up', { attempts: 2 }, ['busy', 'busy'], ['busy', 2]],
  ['the time is used up', { limit: -1 }, ['busy'], ['busy', 1]],
])('%s', async (_, bound, errors, expected) => {
  expect(await outcome({ ...TEMPORARY, ...bound }, errors)).toEqual(expected);
});

test('an abort ends the pause with its reason', async () => {
  const abort = new AbortController();
  const policy = { ...TEMPORARY, attempts: 2, pause: 2 ** 30, signal: abort.signal };
  expect(await outcome({ ...policy, onRetry: () => abort.abort('stop') }, ['busy'])).toEqual(['stop', 1]);
});
