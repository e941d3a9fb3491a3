import { execFileSync } from 'node:child_process';
import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readJson, writeJson } from '../../../system/files.ts';
import { type Layout, layoutOf } from '../layout.ts';
import {
  discardDirectory,
  finishSwitch,
  prepareMove,
  readDataFacts,
  switchDirectory,
} from './dataDirectories.ts';
import type { VolumeRecord } from './inventory.ts';

const FORWARD = { epoch: 5, directory: 5, replaces: 0, generation: 5 };
const BACK = { epoch: 6, directory: 0, replaces: 5, generation: 0, discard: true };
let root: string;
let paths: ReturnType<Layout['volume']>;

const marker = () => readJson(paths.owner) as VolumeRecord;
const kept = (directory: number) => join(paths.folder, 'kept', String(directory));

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'belay-directories-'));
  paths = layoutOf(root).volume('vol');
  mkdirSync(paths.data, { recursive: true });
  writeFileSync(join(paths.data, 'original'), '');
  writeJson(paths.owner, { id: 'vol', replicaSetId: 'first' });
});
afterEach(() => rmSync(root, { recursive: true }));

const WRITES = [
  () => mkdirSync(join(paths.folder, 'kept')),
  () => renameSync(paths.data, kept(0)),
  () => mkdirSync(kept(5)),
  () => writeJson(paths.owner, { ...marker(), replicaSetId: null, inUse: FORWARD }),
  () => renameSync(kept(5), paths.data),
];
const CRASHES = [0, 1, 2, 3, 4, 5];

test.each(CRASHES)('a switch that crashed after %i writes is completed', async (count) => {
  for (const write of WRITES.slice(0, count)) write();
  if (marker().inUse === undefined) await switchDirectory(paths, marker(), FORWARD);
  else finishSwitch(paths, 5);
  expect([readdirSync(paths.data), readdirSync(kept(0))]).toEqual([[], ['original']]);
  expect(readDataFacts(paths, marker())).toEqual({ epoch: 5, directory: 5, generation: 5, setAside: [0] });
});

test.each(CRASHES)('a switch that crashed after %i writes is rolled back', async (count) => {
  for (const write of WRITES.slice(0, count)) write();
  await switchDirectory(paths, marker(), BACK);
  expect(readdirSync(paths.data)).toEqual(['original']);
});

test('a member that missed a switch does not discard the older data', async () => {
  await switchDirectory(paths, marker(), {
    epoch: 7,
    directory: 7,
    replaces: 5,
    generation: 7,
    discard: true,
  });
  expect(readdirSync(kept(0))).toEqual(['original']);
});

test('a data directory that is a relative link returns after a switch, and its files outlast its deletion', async () => {
  renameSync(paths.data, join(root, 'disk'));
  symlinkSync('../../disk', paths.data);
  await prepareMove(paths);
  await switchDirectory(paths, marker(), FORWARD);
  expect(readdirSync(paths.data)).toEqual([]);
  await switchDirectory(paths, marker(), BACK);
  expect(readdirSync(paths.data)).toEqual(['original']);
  await switchDirectory(paths, marker(), { ...FORWARD, epoch: 7, discard: true });
  expect([readdirSync(paths.data), readdirSync(join(root, 'disk'))]).toEqual([[], ['original']]);
});

test.skipIf(process.getuid?.() !== 0)(
  'no mounted file is deleted, and a mounted data directory is not moved',
  async () => {
    const [disk, mount] = [join(root, 'disk'), join(paths.data, 'shop')];
    for (const directory of [disk, mount]) mkdirSync(directory);
    writeFileSync(join(disk, 'orders.wt'), '');
    execFileSync('mount', ['--bind', disk, mount]);
    try {
      await expect(prepareMove({ ...paths, data: mount })).rejects.toThrow('is a mount point');
      await switchDirectory(paths, marker(), FORWARD);
      await discardDirectory(paths, 0);
      expect([readDataFacts(paths, marker()).setAside, readdirSync(disk)]).toEqual([[], ['orders.wt']]);
      expect(globSync('mounted-*/*', { cwd: paths.folder })).toEqual([expect.stringMatching(/shop$/)]);
    } finally {
      execFileSync('umount', globSync(`${paths.folder}/**/shop`));
    }
  },
);

test('a link to a disk that has failed does not keep a member from getting a new data directory', async () => {
  rmSync(paths.data, { recursive: true });
  symlinkSync(join(root, 'failed'), paths.data);
  await prepareMove(paths);
  await switchDirectory(paths, marker(), FORWARD);
  expect([readdirSync(paths.data), readDataFacts(paths, marker()).setAside]).toEqual([[], [0]]);
});
