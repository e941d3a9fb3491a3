import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { GIB } from '../../../../base/units.ts';
import { SpoiledClone } from './clone.ts';
import { CheckpointLinks } from './links.ts';
import { LongPause, pauseFailure } from './online.ts';

const LOCKED = { processId: 'a', generation: 7, turtle: 'order=7', journalBytes: 100 * GIB };

test.each([
  [{ journalBytes: 101 * GIB }, undefined],
  [{ journalBytes: 200 * GIB }, LongPause],
  [{ generation: 8 }, SpoiledClone],
  [{ turtle: 'order=8', journalBytes: 200 * GIB }, SpoiledClone],
  [{ processId: 'b' }, SpoiledClone],
])('a pause with %o', (change, failure) => {
  expect(pauseFailure(LOCKED, { ...LOCKED, ...change })?.constructor).toBe(failure);
});

function directory() {
  const root = mkdtempSync(join(tmpdir(), 'belay-links-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const file = (name: string) => join(root, 'data', name);
  const write = (name: string, text = '') => {
    mkdirSync(dirname(file(name)), { recursive: true });
    writeFileSync(file(name), text);
  };
  for (const name of [
    '_mdb_catalog.wt',
    'dropped.wt',
    'unlisted.wt',
    'WiredTiger.wt',
    'journal/WiredTigerLog.01',
  ])
    write(name);
  const links = new CheckpointLinks(file(''), join(root, 'links'), new AbortController().signal);
  async function lock() {
    await links.beforeLock();
    write('db/new.wt');
    write('journal/WiredTigerLog.02');
    write('WiredTiger.backup', 'file:_mdb_catalog.wt\n\nfile:dropped.wt\n\nfile:db/new.wt\n\n');
    await links.underLock();
    for (const name of ['WiredTiger.backup', 'dropped.wt']) rmSync(file(name));
  }
  return { file, write, links, lock, linked: () => globSync('**/*.*', { cwd: join(root, 'links') }).sort() };
}

test('the links are the files of the checkpoint, whatever is created and dropped around the lock', async () => {
  const { write, links, lock, linked } = directory();
  await lock();
  write('later.wt');
  await links.afterLock();
  expect(linked()).toEqual([
    'WiredTiger.backup',
    '_mdb_catalog.wt',
    'db/new.wt',
    'dropped.wt',
    'journal/WiredTigerLog.01',
  ]);
  expect(links.count).toBe(5);
});

test.each(['deleted', 'replaced'])('a listed file that is %s too early spoils the clone', async (how) => {
  const { file, write, links, lock } = directory();
  await lock();
  if (how === 'deleted') rmSync(file('db/new.wt'));
  else write('dropped.wt');
  await expect(links.afterLock()).rejects.toThrow(SpoiledClone);
});

test('a journal that stays open leads to another method', async () => {
  const { links } = directory();
  await links.beforeLock();
  await expect(links.underLock()).rejects.toThrow('did not start a new journal file');
});
