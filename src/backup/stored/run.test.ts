import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { BSON } from 'mongodb';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { quiet } from '../../../test/support/channel/facts.ts';
import { runStorageCommand } from '../../../test/support/storageCommands.ts';
import { DAY, HOUR, MINUTE } from '../../base/units.ts';
import { WorkGroup } from '../../system/work.ts';
import * as verify from '../pbm/verify.ts';
import { documentsOf } from '../storage/documents.ts';
import { directoryFiles, type StorageFiles, withReadProgress } from '../storage/files.ts';
import { StorageCommands } from './run.ts';
import { TestNames } from './testNames.ts';

let path: string;

beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'belay-storage-'));
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  rmSync(path, { recursive: true });
});

test('a process that is ending waits until a running check has deleted its test file', async () => {
  const ended = vi.fn();
  const work = new WorkGroup(quiet);
  void new StorageCommands(work)
    .run({ kind: 'check', storage: { type: 'filesystem', path } }, MINUTE)
    .then(ended);
  await work.stop();
  await new Promise((resolve) => process.nextTick(resolve));
  expect(ended).toHaveBeenCalledWith(expect.objectContaining({ ok: true }));
  expect(readdirSync(path)).toEqual([]);
});

test('the next process deletes the test file of a check that was killed', async () => {
  const journal = join(path, 'journal');
  void new TestNames(journal).use(path, (name) => new Promise(() => writeFileSync(join(path, name), name)));
  expect(readdirSync(path)).toHaveLength(2);
  const next = new StorageCommands(new WorkGroup(quiet), undefined, journal);
  await next.run({ kind: 'check', storage: { type: 'filesystem', path } }, MINUTE);
  expect(readdirSync(path)).toEqual([]);
});

test('the check of a backup continues while the storage answers, and ends an hour after that', async () => {
  vi.useFakeTimers();
  const opened = new Promise<StorageFiles>((resolve) =>
    vi.spyOn(verify, 'verifyBackup').mockImplementation((files) => new Promise(() => resolve(files))),
  );
  const ended = vi.fn();
  const result = runStorageCommand(
    { kind: 'verify', storage: { type: 'filesystem', path }, backup: 'b' },
    DAY,
  ).finally(ended);
  const files = await opened;
  for (let time = 0; time < 13 * HOUR; time += 50 * MINUTE) {
    vi.advanceTimersByTime(50 * MINUTE);
    await files.read('file');
  }
  expect(ended).not.toHaveBeenCalled();
  vi.advanceTimersByTime(HOUR + MINUTE);
  expect(await result).toMatchObject({
    code: 'StorageUnavailable',
    message: expect.stringContaining('and its oplog made no progress'),
  });
});

test.each(['', '.gz'])(
  'reading the stream of dump%s counts as progress, and loses no document',
  async (suffix) => {
    const advance = vi.fn();
    const files = withReadProgress(directoryFiles(path, new AbortController().signal), advance);
    const data = Buffer.concat([1, 2, 3].map((_id) => BSON.serialize({ _id, text: 'a'.repeat(1e6) })));
    await files.write('dump', suffix ? gzipSync(data, { level: 0 }) : data);
    const ids: unknown[] = [];
    for await (const document of documentsOf(files, 'dump', suffix))
      ids.push(BSON.deserialize(document)['_id']);
    expect(ids).toEqual([1, 2, 3]);
    expect(advance.mock.calls.length).toBeGreaterThan(1);
  },
);
