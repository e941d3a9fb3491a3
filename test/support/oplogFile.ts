/** What a status says about the oplog's file of a snapshot. */
import { expect } from 'vitest';
import type { OplogFileUse } from '../../src/model/kinds/oplogFile.ts';

export function expectSkipped(use: OplogFileUse | undefined): void {
  expect(use?.reason).toBeUndefined();
  expect(use?.skippedBytes).toBeGreaterThan(0);
}
