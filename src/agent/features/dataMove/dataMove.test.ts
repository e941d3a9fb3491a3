import * as fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLog } from '../../../../test/support/engine/bench.ts';
import { WorkGroup } from '../../../system/work.ts';
import { Inventory } from '../../core/host/inventory.ts';
import { oldPlace, prepareLink, settleLink } from '../../core/host/volumeLink.ts';
import { openLayout } from '../../core/layout.ts';
import { DataMove } from './dataMove.ts';
import { VolumeCopy } from './volumeCopy.ts';

let [root, folder, disk, target] = ['', '', '', ''];
let inventory: Inventory;

beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(os.tmpdir(), 'belay-move-')));
  inventory = new Inventory(openLayout(join(root, 'agent')), 'db1');
  const owner = { installation: 'i', clusterUid: 'c', member: 'orders-0', hostname: 'orders-0', proof: '' };
  inventory.createVolume('vol-1', owner, 0);
  [folder, disk] = [inventory.volumePaths('vol-1').folder, join(root, 'disk')];
  target = join(disk, 'belay-vol-1');
  fs.mkdirSync(disk);
  fs.writeFileSync(join(folder, 'data/a.wt'), 'first');
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

const content = (volume = folder): string => fs.readFileSync(join(volume, 'data/a.wt'), 'utf8');

function openMove(isBusy = false): DataMove {
  const options = { file: join(root, 'move.json'), jobs: new WorkGroup(silentLog), log: silentLog };
  const whileIdle = (work: () => Promise<void>): Promise<void> =>
    isBusy ? Promise.reject(new Error('busy')) : work();
  const move = new DataMove({ ...options, folder: () => folder, changed: () => {}, whileIdle });
  move.open();
  return move;
}

async function prepare(move: DataMove, directory: string, id = 'op'): Promise<string> {
  move.run({ kind: 'copyVolume', id, directory });
  await expect.poll(() => move.facts.dataMove?.state, { timeout: 20_000 }).not.toBe('copying');
  return `${move.facts.dataMove?.state}: ${move.facts.dataMove?.message}`;
}

test('only the start with its token completes a move, and deleting the volume deletes the moved files', async () => {
  const move = openMove();
  await prepare(move, disk);
  expect([await move.beforeStart(null), await move.beforeStart('op')]).toEqual([false, true]);
  expect([fs.realpathSync(folder), content(), inventory.volumeIds()]).toEqual([target, 'first', ['vol-1']]);
  move.confirm();
  await expect.poll(() => openMove().facts.dataMove?.state).toBe('moved');
  expect(await prepare(move, disk, 'again')).toBe(`moved: ${target}`);
  await inventory.removeVolume('vol-1');
  expect([fs.readdirSync(disk), fs.readdirSync(join(folder, '..'))]).toEqual([[], []]);
});

test.each([
  ['a missing directory', () => join(root, 'none'), 'is not a directory'],
  ["the agent's directory", () => join(root, 'agent/trash'), 'whose files Belay manages'],
  ['files of the same name', () => fs.mkdirSync(target, { recursive: true }) && disk, 'exists'],
])('%s is refused', async (_, directory, message) => {
  expect(await prepare(openMove(), directory() ?? '')).toMatch(new RegExp(`^failed: .*${message}`));
  expect(content()).toBe('first');
});

test('another job on the volume, a cancellation and a restart of the agent leave the volume in place', async () => {
  const busy = openMove(true);
  await prepare(busy, disk);
  expect(await busy.beforeStart('op')).toBe(false);
  await prepare(busy, disk, 'second');
  busy.run({ kind: 'discardVolumeCopy', id: 'second' });
  expect(await busy.beforeStart('second')).toBe(false);
  expect(await prepare(busy, disk, 'third')).toContain('copied');
  expect(await openMove().beforeStart('third')).toBe(false);
  expect([fs.realpathSync(folder), fs.readdirSync(join(folder, '..'))]).toEqual([folder, ['vol-1']]);
});

test.each([
  [0, true, 'old'],
  [1, true, 'new'],
  [1, false, 'old'],
  [2, true, 'new'],
])('a crash after %i renames of the switch, new disk present: %s', (renames, isMounted, place) => {
  prepareLink(folder, target);
  if (isMounted) fs.cpSync(folder, target, { recursive: true });
  if (renames >= 1) fs.renameSync(folder, oldPlace(folder));
  if (renames >= 2) fs.renameSync(`${folder}.next`, folder);
  expect([settleLink(folder, target), content(), inventory.volumeIds()]).toEqual([place, 'first', ['vol-1']]);
});

test('an abandoned copy does not take the place of a volume that goes missing later', () => {
  prepareLink(folder, target);
  fs.cpSync(folder, target, { recursive: true });
  settleLink(folder, target);
  fs.rmSync(folder, { recursive: true });
  expect(settleLink(folder, target)).toBe('missing');
});

test('the files behind a linked data directory are copied, and stay', { timeout: 60_000 }, async () => {
  const own = join(root, 'standalone');
  fs.renameSync(join(folder, 'data'), own);
  fs.symlinkSync(own, join(folder, 'data'));
  const move = openMove();
  await prepare(move, disk);
  fs.writeFileSync(join(own, 'a.wt'), 'later');
  expect(await move.beforeStart('op')).toBe(true);
  move.confirm();
  await expect.poll(() => move.facts.dataMove?.message).toContain(`outdated files in ${own}`);
  expect([fs.realpathSync(join(folder, 'data')), content(), fs.readdirSync(own)]).toEqual([
    join(target, 'data'),
    'later',
    ['a.wt'],
  ]);
});

test('the second pass brings changed, new and deleted files', { timeout: 60_000 }, async () => {
  const [copy, { signal }] = [new VolumeCopy(folder, disk, disk), new AbortController()];
  fs.writeFileSync(join(folder, 'data/dropped.wt'), 'x');
  await copy.run('first', signal, () => {});
  fs.writeFileSync(join(folder, 'data/a.wt'), 'two');
  fs.renameSync(join(folder, 'data/dropped.wt'), join(folder, 'data/new.wt'));
  await copy.run('second', signal, () => {});
  expect([content(copy.files), fs.readdirSync(join(copy.files, 'data'))]).toEqual([
    'two',
    ['a.wt', 'new.wt'],
  ]);
});
