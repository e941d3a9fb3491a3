/** Stops the agent in an orderly way, and starts it again after a few seconds. The members keep running. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import type { Fault } from '../../event.ts';

export default {
  allows: 'shared',
  async cause({ site, rng }) {
    await site.stopAgent();
    await sleep(rng.below(10) * SECOND);
    await site.startAgent();
  },
} satisfies Fault;
