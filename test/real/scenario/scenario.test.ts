// @module-tag real-periods
// @module-tag core
// @module-tag archive
/** One short scenario on every commit. `npm run life` plays others. */
import { expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import { inEnvironment, parseSteps } from '../../life/draw.ts';
import { play } from '../../life/play.ts';

test(
  'S19 S21 writes stay restorable through a change of storage and a killed primary',
  async () => {
    const shape = { shards: 0, storage: 'disk', series: '7.0', oneHost: true } as const;
    const script = parseSteps(3, 'change-storage+kill-primary', shape);
    const { comparedRestores } = await play(inEnvironment(script, 'flaky-bucket'), { say: console.log });
    expect(comparedRestores).toBe(2);
  },
  20 * MINUTE,
);
