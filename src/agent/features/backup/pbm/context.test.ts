import { expect, test } from 'vitest';
import { type JobContext, sendCommand } from './context.ts';

const BUSY = 'pbm backup: another operation in progress, Resync storage/6b30 [orders/db1:27017]';

/** pbm fails with each of the errors, then succeeds. Another client queues a command during each run. */
function failing(errors: readonly string[], cancel = false): { context: JobContext; runs: () => number } {
  let runs = 0;
  const context = {
    collections: { commands: async () => [{ _id: runs, ts: 0 }] },
    process: {
      cli: async () => {
        const error = errors[runs++];
        if (error !== undefined) throw new Error(error);
      },
    },
    entry: () => ({ cancel }),
    save: () => {},
    progress: () => {},
  };
  return { context: context as unknown as JobContext, runs: () => runs };
}

test('a command that pbm refuses because of a lock is sent again, and looked for after the last attempt only', async () => {
  expect(await sendCommand(failing([BUSY]).context, ['backup'])).toEqual({ after: '1', error: null });
});

test.each([
  ['an error after which it may be queued', 'pbm backup: context deadline exceeded', false],
  ['a cancellation', BUSY, true],
])('a command is not sent again after %s', async (_, message, cancel) => {
  const { context, runs } = failing([message], cancel);
  expect(await sendCommand(context, ['backup'])).toMatchObject({ error: { message } });
  expect(runs()).toBe(1);
});
