import { GIB, MIB } from '../../src/base/units.ts';
import type { MemberSpace } from '../../src/protocol/copySpace.ts';

/** A member with an empty oplog of the smallest default size. */
export const memberSpace = (
  change: Partial<MemberSpace> = {},
  oplog: Partial<MemberSpace['oplog']> = {},
): MemberSpace => ({
  host: 'db1:27017',
  totalBytes: 100 * GIB,
  freeBytes: 50 * GIB,
  dirtyBytes: 0,
  oplog: { maxBytes: 990 * MIB, dataBytes: 0, fileBytes: 0, hasMinRetention: false, ...oplog },
  ...change,
});
