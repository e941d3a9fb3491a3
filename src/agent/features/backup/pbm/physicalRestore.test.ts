import { expect, test } from 'vitest';
import type { JobContext } from './context.ts';
import { physicalRestoreCheck, resultOf } from './physicalRestore.ts';
import { mongodFailureIn } from './process.ts';

test('a physical restore to a time fails if a member has failed, because that one may have replayed the oplog', () => {
  const description = { status: 'partlyDone', replsets: [{ nodes: [{}, { error: 'replay pitr oplog' }] }] };
  expect(resultOf(description, 1_000)).toEqual({ state: 'failed', message: 'replay pitr oplog' });
  expect(resultOf(description, undefined).state).toBe('succeeded');
});

test('a physical restore names the failure of the temporary mongod, while PBM waits and after it has given up', async () => {
  const log = '2026/01/05 10:00:00 mongod process: exit status 2, Unrecognized option: a\ntry --help\n';
  const check = (description: object) => {
    const context = {
      entry: () => ({ request: { name: 'restore' } }),
      signal: new AbortController().signal,
      collections: { progress: async () => undefined },
      process: {
        alive: true,
        mongodFailure: mongodFailureIn(log),
        build: async () => ({ version: '2.11.0' }),
        cli: async () => JSON.stringify(description),
      },
    } as unknown as JobContext;
    return physicalRestoreCheck(context, { type: 'filesystem', path: import.meta.dirname }, undefined)();
  };
  const cause = expect.stringContaining('mongod failed (exit status 2, Unrecognized option: a)');
  expect(await Promise.all([{ status: 'down' }, { status: 'error', error: 'timeout' }].map(check))).toEqual([
    { waiting: cause },
    { value: { state: 'failed', message: cause } },
  ]);
  expect(mongodFailureIn('mongod process: signal: killed, \n')).toBe('signal: killed');
  expect(mongodFailureIn('mongod binary: mongod, version: v7.0.34\n')).toBeNull();
});
