import { expect, test, vi } from 'vitest';
import { MemberCommands } from './commands.ts';

test('a command whose time limit has passed in the queue does not run', async () => {
  let now = 0;
  const apply = vi.fn(async () => {
    now += 2_000;
    return { kind: 'done' };
  });
  const commands = new MemberCommands({ check: async () => {}, settings: { apply } } as never);
  const { signal } = new AbortController();
  const outcomes = [5_000, 100, 3_000].map((timeoutMillis) =>
    commands
      .run({ kind: 'applySettings' } as never, {
        timeoutMillis,
        stepId: String(timeoutMillis),
        signal,
        refuseIfExpired: () => {
          if (now > timeoutMillis) throw new Error('expired');
        },
      })
      .catch(String),
  );
  expect(await Promise.all(outcomes)).toMatchObject([{ kind: 'done' }, 'Error: expired', { kind: 'done' }]);
  expect(apply).toHaveBeenCalledTimes(2);
});
