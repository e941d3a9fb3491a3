/** Kills the control plane, and starts it again after a few seconds. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import type { Fault } from '../../event.ts';

export default {
  allows: 'shared',
  cause: ({ site, rng }) => site.restartControlPlane(() => sleep(rng.below(10) * SECOND)),
} satisfies Fault;
