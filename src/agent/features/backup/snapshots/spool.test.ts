import { hash, randomBytes } from 'node:crypto';
import { existsSync, globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Restic } from '../../../../backup/snapshots/cli.ts';
import { repositoryKey } from '../../../../backup/snapshots/suspects.ts';
import { directoryFiles, type StorageFiles } from '../../../../backup/storage/files.ts';
import { bytesBelow } from './scratch.ts';
import { Spool, spoolDirectory } from './spool.ts';

function setUp() {
  const root = mkdtempSync(`${tmpdir()}/belay-spool-`);
  const ended = new AbortController();
  const direct = directoryFiles(`${root}/storage`, ended.signal);
  const requests: string[] = [];
  const storage: StorageFiles = {
    ...direct,
    read: (key) => direct.read(key).finally(() => requests.push(`read ${key}`)),
    write: (key, data) => direct.write(key, data).finally(() => requests.push(key)),
  };
  const options = {
    dataPath: `${root}/data`,
    restic: { workDirectory: root, storage: { type: 'filesystem' } } as Restic,
    growth: Number.NEGATIVE_INFINITY,
    signal: ended.signal,
    fail: () => {},
    onUploaded: () => {},
  };
  const spool = new Spool(options);
  const files = spool.overlay(storage);
  onTestFinished(async () => {
    ended.abort();
    await spool.discard();
    rmSync(root, { recursive: true });
  });
  const write = async (type: string, to = files): Promise<string> => {
    const data = randomBytes(100);
    const key = repositoryKey(type, hash('sha256', data));
    await to.write(key, data);
    return key;
  };
  /** Resolves during the hold. `read` resolves when it may end. */
  const hold = async () => {
    const listing = Array.fromAsync(files.list('restic/index/'));
    await spool.ready;
    expect(await Promise.race([listing, sleep(20, 'waiting')])).toBe('waiting');
    const read = spool.fill();
    await listing;
    requests.length = 0;
    return { read };
  };
  return { root, options, spool, files, direct, requests, write, hold, ended };
}

test('the hold needs no request to the storage, and each file follows those that it refers to', async () => {
  const { options, spool, files, direct, requests, write, hold } = setUp();
  const earlier = await write('index', direct);
  const { read } = await hold();
  expect(await files.read(earlier)).toHaveLength(100);
  const keys = [];
  for (const type of ['data', 'index', 'data', 'index']) keys.push(await write(type));
  const snapshot = write('snapshots');
  await read;
  await sleep(20);
  expect([requests, bytesBelow(spoolDirectory(options.dataPath))]).toEqual([[], 200]);
  spool.upload();
  expect([...keys, await snapshot]).toEqual(requests);
  expect([spool.bytes, spool.overflowBytes, bytesBelow(spoolDirectory(options.dataPath))]).toEqual([
    200, 0, 0,
  ]);
});

test('a pack that does not fit is uploaded at once, but no index that could list a spooled one', async () => {
  const { options, spool, requests, write, hold } = setUp();
  await hold();
  await write('data');
  options.growth = Number.POSITIVE_INFINITY;
  const overflow = await write('data');
  await write('index');
  expect([requests, spool.bytes, spool.overflowBytes]).toEqual([[overflow], 200, 100]);
});

test('a rejected hold uploads nothing, and leaves no spool', async () => {
  const { root, spool, requests, write, hold, ended } = setUp();
  const { read } = await hold();
  await write('data');
  const snapshot = write('snapshots');
  await read;
  ended.abort(new Error('spoiled'));
  await expect(snapshot).rejects.toThrow('spoiled');
  await spool.discard();
  expect([requests, existsSync(`${root}/snapshot-spool`)]).toEqual([[], false]);
});

test('a pack that the disk has changed is not uploaded, nor is its index', async () => {
  const { root, spool, requests, write, hold } = setUp();
  await hold();
  await write('data');
  await write('index');
  writeFileSync(globSync(`${root}/snapshot-spool/packs/*`)[0]!, 'other bytes');
  spool.upload();
  await expect(write('snapshots')).rejects.toThrow("check the member's disk");
  expect(requests).toEqual([]);
});
