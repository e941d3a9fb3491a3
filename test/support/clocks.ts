/** Puts the clock of a member ahead or behind, through libfaketime. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import { Controls } from '../life/site/controls.ts';
import { startWithoutPbm } from './archive.ts';
import type { Stack } from './stack.ts';

export interface ClockedStack {
  readonly stack: Stack;
  /** Returns when the clock is right again. */
  readonly shiftClock: (member: MemberStatus, offset: Millis, duration: Millis) => Promise<void>;
}

export async function startWithClocks(): Promise<ClockedStack> {
  const stack = await startWithoutPbm([]);
  const controls = new Controls(stack.dir, ['mongod']);
  await stack.startAgent('local', { binDir: controls.builds });
  return {
    stack,
    async shiftClock({ port = 0 }, offset, duration) {
      await controls.shiftClock(port, offset, duration);
      // A process reads its clock file once a second.
      await sleep(2 * SECOND);
    },
  };
}
