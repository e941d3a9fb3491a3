import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../../test/support/agent/scratch.ts';
import { makeRng, type Rng } from '../../../../base/rng.ts';
import { KIB, MIB } from '../../../../base/units.ts';
import { LocalCopy } from './localCopy.ts';

const LONG_AGO = new Date(1_000_000_000_000);
const ignore = (): void => {};

function volume() {
  const folder = scratch();
  const data = join(folder.path, 'data');
  for (const name of ['journal', 'shop']) fs.mkdirSync(join(data, name), { recursive: true });
  const ended = new AbortController();
  const copy = new LocalCopy(data, data, ended.signal, ignore);
  onTestFinished(async () => {
    ended.abort();
    await copy.discard();
    folder.remove();
  });
  const write = (name: string, bytes: Buffer, time = LONG_AGO): void => {
    fs.writeFileSync(join(data, name), bytes);
    fs.utimesSync(join(data, name), time, time);
  };
  const finish = () => copy.update(data, ignore).then(() => copy.complete());
  return { data, copy, write, finish, copied: join(copy.root, data) };
}

const contentsOf = (root: string) =>
  fs
    .globSync('**', { cwd: root })
    .sort()
    .map((name) => [name, name.includes('.wt') ? fs.readFileSync(join(root, name), 'base64') : '']);

/** Runs of zeros and of other bytes, whose ends often meet those of the blocks. */
const bytesOf = (rng: Rng): Buffer =>
  Buffer.concat(
    Array.from({ length: rng.below(6) }, () =>
      Buffer.alloc(rng.below(12) * 64 * KIB + rng.below(2) * rng.below(64 * KIB), rng.below(3)),
    ),
  );

test.each([1, 2, 3])(
  'seed %i: whatever changes between the passes, the copy equals the files',
  async (seed) => {
    const [rng, { data, copy, write, finish, copied }] = [makeRng(seed), volume()];
    const names = Array.from({ length: 24 }, (_, n) => `${['', 'shop/', 'journal/'][n % 3]}${n}.wt`);
    for (const name of names) write(name, bytesOf(rng));
    fs.mkdirSync(join(data, 'dropped'));
    write('dropped/table.wt', bytesOf(rng));
    await copy.begin(ignore);
    const changes: readonly ((file: string) => unknown)[] = [
      ignore,
      (file) => fs.rmSync(file),
      (file) => fs.appendFileSync(file, bytesOf(rng)),
      (file) => fs.truncateSync(file, rng.below(fs.statSync(file).size + 1)),
      (file) => fs.renameSync(file, `${file}.new`),
      (file) => fs.writeFileSync(file, bytesOf(rng), { flag: 'r+' }),
      (file) => fs.writeFileSync(file, Buffer.alloc(fs.statSync(file).size)),
    ];
    for (const name of names) changes[rng.below(changes.length)]?.(join(data, name));
    fs.rmSync(join(data, 'dropped'), { recursive: true });
    const files = await finish();
    expect(JSON.stringify(contentsOf(copied)) === JSON.stringify(contentsOf(data))).toBe(true);
    expect(new Map(files.map(({ name, size }) => [name, size]))).toEqual(
      new Map(fs.globSync('**/*.*', { cwd: data }).map((name) => [name, fs.statSync(join(data, name)).size])),
    );
  },
);

test('the second pass writes only what has changed, also if a write has left the time of a fresh file as it was', async () => {
  const { copy, write, finish, copied } = volume();
  const [before, after, now] = [Buffer.alloc(3 * MIB, 1), Buffer.alloc(3 * MIB, 1), new Date()];
  after[2 * MIB] = 2;
  write('idle.wt', before);
  // The first pass must find it fresh, however late it starts.
  const keepFresh = setInterval(() => {
    now.setTime(Date.now());
    fs.utimesSync(join(copy.root, '../data/busy.wt'), now, now);
  }, 200);
  write('busy.wt', before, now);
  await copy.begin(ignore).finally(() => clearInterval(keepFresh));
  write('busy.wt', after, now);
  expect((await finish()).map(({ name, changedBytes }) => [name, changedBytes]).sort()).toEqual([
    ['busy.wt', MIB],
    ['idle.wt', 0],
  ]);
  expect(fs.readFileSync(join(copied, 'busy.wt')).equals(after)).toBe(true);
});

test('a pass that fails says why, and a discarded copy leaves nothing', async () => {
  const { copy, write, finish, copied } = volume();
  write('orders.wt', Buffer.from('old'));
  await copy.begin(ignore);
  write('orders.wt', Buffer.from('newer'));
  fs.rmSync(join(copied, 'orders.wt'));
  await expect(finish()).rejects.toThrow(/on the member's volume failed: ENOENT.*orders\.wt/);
  await copy.discard();
  expect(fs.existsSync(copy.root)).toBe(false);
});
