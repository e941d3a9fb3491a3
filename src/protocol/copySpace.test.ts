import { expect, test } from 'vitest';
import { memberSpace } from '../../test/support/copySpace.ts';
import { GIB, MIB } from '../base/units.ts';
import {
  type CopySize,
  disksOf,
  type MemberSpace,
  needOn,
  oplogOverwrite,
  shortageOn,
  sufficientOplogMB,
} from './copySpace.ts';

const sizeOf = (dataMiB: number, storageMiB: number, documents = 0): CopySize => ({
  documents,
  dataBytes: dataMiB * MIB,
  storageBytes: storageMiB * MIB,
  indexBytes: 10 * MIB,
});
const FULL = { dataBytes: 990 * MIB, fileBytes: 990 * MIB };

test.each<[string, CopySize, Partial<MemberSpace['oplog']>, number[]]>([
  ['incompressible files', sizeOf(400, 400), {}, [410, 400, 400]],
  ['a full oplog', sizeOf(400, 400), FULL, [410, 0, 400]],
  [
    'a full oplog of compressible entries',
    sizeOf(400, 400),
    { ...FULL, fileBytes: 99 * MIB },
    [410, 360, 400],
  ],
  ['a minimum retention', sizeOf(5000, 5000), { ...FULL, hasMinRetention: true }, [5010, 5000, 1024]],
  ['compressible documents', sizeOf(1980, 100), {}, [110, 50, 100]],
  ['a terabyte', sizeOf(2 ** 20, 2 ** 20), {}, [2 ** 20 + 10, 990, 1024]],
  ['an empty collection', sizeOf(0, 0), {}, [10, 0, 0]],
])('the MiB for the copies, the oplog and the journal: %s', (_, size, state, expected) => {
  const { copies, oplog, journal } = needOn(memberSpace({}, state), size);
  expect([copies, oplog, journal].map((bytes) => Math.round(bytes / MIB))).toEqual(expected);
});

test('members on one disk need the space together', () => {
  const shortages = (...hosts: string[]): unknown[] =>
    disksOf(hosts.map((host) => needOn(memberSpace({ host, freeBytes: 2 * GIB }), sizeOf(400, 400)))).map(
      (disk) => shortageOn(disk),
    );
  expect(shortages('a:1', 'b:1')).toEqual([null, null]);
  expect(shortages('a:1', 'a:2')).toEqual([
    expect.stringContaining('a:1 and a:2 has 2 GiB free and needs about 2.6 GiB'),
  ]);
});

test('the uncompressed entries overwrite the smallest oplog', () => {
  const members = [memberSpace({}, { maxBytes: 50 * GIB }), memberSpace()];
  const set = { name: 'rs', members, unmeasured: [], unpaced: ['late:1'] };
  expect(oplogOverwrite(set, sizeOf(400, 400))).toBeNull();
  expect(oplogOverwrite(set, sizeOf(2048, 100))).toMatch(
    /2 GiB to the oplog of rs, which holds 990 MiB.*late:1/,
  );
  expect(oplogOverwrite(set, sizeOf(100, 30, 5e6))).toContain('about 1 GiB');
  const retaining = { ...set, members: [memberSpace({}, { hasMinRetention: true })] };
  expect(oplogOverwrite(retaining, sizeOf(2048, 100))).toBeNull();
  expect(sufficientOplogMB({ ...set, members: [memberSpace()] }, sizeOf(2048, 100))).toBe(3038);
});
