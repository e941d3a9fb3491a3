import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { quiet } from '../../../test/support/channel/facts.ts';
import { WorkGroup } from '../../system/work.ts';
import { BackupQueue } from '../features/backup/queue/queue.ts';
import { JobRunner, type RetryRules } from './runner.ts';
import { jobStore } from './store.ts';

interface Entry {
  readonly state: 'running' | 'failed' | 'done';
}

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'belay-jobs-'));
  return () => rmSync(directory, { recursive: true });
});

function startAgent(rules: Partial<RetryRules<Entry>> = {}) {
  const store = jobStore<Entry>(directory, {
    idOf: () => 'a',
    fileName: (id) => id,
    parse: (stored) => stored,
    serialize: (entry) => entry,
  });
  const runner = new JobRunner(new WorkGroup(quiet), store, {
    isFinished: ({ state }) => state !== 'running',
    afterRestart: 'resume',
    repeats: ({ state }) => state === 'failed',
    afterFailedSave: 'resume',
    ...rules,
  });
  store.load();
  return { store, runner, resumed: runner.open() };
}

test('after a restart, a job is resumed, or fails and may be sent again', () => {
  startAgent().store.save({ state: 'running' });
  const resuming = startAgent();
  expect([resuming.resumed, resuming.runner.accepts('a')]).toEqual([[{ state: 'running' }], false]);
  const failing = startAgent({ afterRestart: () => ({ state: 'failed' }) });
  expect([failing.resumed, failing.runner.accepts('a')]).toEqual([[], true]);
});

test('a result that cannot be written counts only if the rules allow it', async () => {
  startAgent().store.save({ state: 'running' });
  const [strict, lenient] = [startAgent(), startAgent({ afterFailedSave: () => {} })];
  rmSync(directory, { recursive: true });
  writeFileSync(directory, '');
  await expect(strict.runner.run('a', async () => ({ state: 'done' }))).rejects.toThrow('ENOTDIR');
  await lenient.runner.run('a', async () => ({ state: 'done' }));
  expect([strict, lenient].map(({ store }) => store.entries.get('a')?.state)).toEqual(['running', 'done']);
});

test('the late result of a forgotten job does not replace that of its successor', async () => {
  const { store, runner } = startAgent();
  const late = Promise.withResolvers<Entry>();
  store.save({ state: 'running' });
  const first = runner.run('a', () => late.promise);
  store.forget('a');
  store.save({ state: 'running' });
  await runner.run('a', async () => ({ state: 'done' }));
  late.resolve({ state: 'failed' });
  await first;
  expect(startAgent().store.entries.get('a')).toEqual({ state: 'done' });
});

test("the backup queue continues in a released agent's file, and refuses a damaged one", () => {
  const name = 'ca978112ca1bbdcafac231b39a23dc4d.json';
  const request = { id: 'a', state: 'succeeded', startedAt: 1, message: '' };
  writeFileSync(join(directory, name), JSON.stringify({ sequence: 1, kind: 'restore', job: null, request }));
  const open = (): BackupQueue =>
    new BackupQueue({
      work: new WorkGroup(quiet),
      directory,
      execute: () => Promise.reject(),
      changed: () => {},
    });
  open().cancel('a');
  expect([open().requests, readdirSync(directory)]).toEqual([[request], [name]]);
  writeFileSync(join(directory, name), '{');
  expect(open).toThrow('is damaged');
});
