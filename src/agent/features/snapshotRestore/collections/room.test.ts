import { expect, test } from 'vitest';
import { memberSpace } from '../../../../../test/support/copySpace.ts';
import { GIB, MIB } from '../../../../base/units.ts';
import { crampedDisk } from './room.ts';

const busy = (host: string) => memberSpace({ host, freeBytes: GIB, dirtyBytes: 600 * MIB });

test('the changes that the next checkpoint writes count for each member of a disk', () => {
  expect(crampedDisk([busy('a:1'), busy('b:1')], 10 * GIB)).toBeNull();
  expect(crampedDisk([busy('a:1'), busy('a:2')], 10 * GIB)).toBe(
    'the disk of a:1 and a:2 has only 1 GiB free',
  );
});

test("a small copy is not blamed for the application's changes", () => {
  expect(crampedDisk([busy('a:1'), busy('a:2')], 8 * MIB)).toBeNull();
});
