import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../test/support/engine/clock.ts';
import { MIB, MINUTE, SECOND } from '../base/units.ts';
import { type Progress, processActivity, whileProgressing } from './progress.ts';

type Options = Partial<Parameters<typeof whileProgressing>[0]>;

function endless(
  clock: ManualClock,
  options: Options = {},
): Progress & { readonly result: Promise<unknown> } {
  let progress!: Progress;
  const result = whileProgressing({ what: 'the copy', limit: MINUTE, clock, ...options }, (given) => {
    progress = given;
    return new Promise(() => {});
  }).catch((error: Error) => error.message);
  return { ...progress, result };
}

describe('whileProgressing', () => {
  it('outlasts its limit while the work advances, and then fails with the last error', async () => {
    const clock = new ManualClock();
    const { advance, signal, result } = endless(clock, { cause: () => 'connection refused' });
    for (let step = 0; step < 10; step++) {
      advance();
      await clock.advance(59 * SECOND);
    }
    expect(signal.aborted).toBe(false);
    await clock.advance(10 * SECOND);
    expect(await result).toBe('the copy made no progress for 1 min: connection refused');
    expect(clock.next).toBeNull();
  });

  it.each([
    ['stays the same', () => 1],
    ['fails', () => Promise.reject(new Error('down'))],
    ['hangs', () => new Promise<number>(() => {})],
  ])('fails when the measure %s', async (_, measure) => {
    const clock = new ManualClock();
    const { signal } = endless(clock, { measure });
    await clock.advance(MINUTE);
    expect(signal.aborted).toBe(true);
  });

  it('does not count the time for which the host was paused', async () => {
    const clock = new ManualClock();
    const { signal } = endless(clock);
    clock.jump(10 * MINUTE);
    await clock.advance(SECOND);
    expect(signal.aborted).toBe(false);
  });

  it.each([
    { cpuShare: 0.1, bytesPerSecond: 0, stalls: false },
    { cpuShare: 0, bytesPerSecond: MIB, stalls: false },
    { cpuShare: 0.02, bytesPerSecond: 50_000, stalls: true },
  ])('tells a working process from an idle one: %o', async ({ cpuShare, bytesPerSecond, stalls }) => {
    const clock = new ManualClock(0);
    const measure = processActivity(1, clock, () => ({
      cpuMillis: cpuShare * clock.now(),
      ioBytes: (bytesPerSecond * clock.now()) / SECOND,
    }));
    const { signal } = endless(clock, { measure });
    await clock.advance(5 * MINUTE);
    expect(signal.aborted).toBe(stalls);
  });
});
