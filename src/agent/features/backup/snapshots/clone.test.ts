import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ReflinkClone } from './reflinks.ts';

function linkedVolume() {
  const root = mkdtempSync(join(tmpdir(), 'belay-clone-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [data, target] = [join(root, 'volume', 'data'), join(root, 'disk')];
  for (const directory of [data, target]) mkdirSync(directory, { recursive: true });
  writeFileSync(join(target, 'orders.wt'), 'orders');
  symlinkSync(target, join(data, 'shop'));
  return { data, target, newClone: () => new ReflinkClone(() => data) };
}

test("the next agent deletes a clone's part on another disk", async () => {
  const { data, target, newClone } = linkedVolume();
  const clone = newClone();
  onTestFinished(() => clone.discard());
  await clone.create(data);
  writeFileSync(join(clone.root, data, 'shop', 'orders.wt'), 'clone');
  expect(readdirSync(target)).toHaveLength(2);
  await newClone().discard();
  expect([existsSync(clone.root), readdirSync(target)]).toEqual([false, ['orders.wt']]);
});

test("deleting the clone of an earlier release does not follow its links to the member's files", async () => {
  const { data, target, newClone } = linkedVolume();
  const copy = join(newClone().root, data);
  mkdirSync(dirname(join(copy, 'shop')), { recursive: true });
  symlinkSync(target, join(copy, 'shop'));
  symlinkSync(join(target, 'orders.wt'), join(copy, 'orders.wt'));
  await newClone().discard();
  expect(readFileSync(join(target, 'orders.wt'), 'utf8')).toBe('orders');
});
