import { expect, onTestFinished, test, vi } from 'vitest';
import { MINUTE } from '../../base/units.ts';
import type { RecoveryReport } from '../../protocol/recovery.ts';
import type { RecoveryContext } from './context.ts';
import { STALL_LIMIT } from './limits.ts';
import { untilStalled } from './watch.ts';

test('a job continues while a measure changes, and ends when none does', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const context = {
    signal: new AbortController().signal,
    measures: new Set([() => Date.now()]),
  } as RecoveryContext;
  const report = { stage: 'replay', doneBytes: 0, message: 'replaying the oplog' } as RecoveryReport;
  const failed = vi.fn();
  untilStalled(
    context,
    () => report,
    () => new Promise(() => {}),
  ).catch(failed);
  await vi.advanceTimersByTimeAsync(2 * STALL_LIMIT);
  expect(failed).not.toHaveBeenCalled();
  context.measures.clear();
  await vi.advanceTimersByTimeAsync(STALL_LIMIT + MINUTE);
  expect(String(failed.mock.lastCall)).toContain('no progress for 30 min: replaying the oplog');
});
