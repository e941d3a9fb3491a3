/** Puts the clock of the control plane an hour ahead for 20 seconds. */

import { HOUR, SECOND } from '../../../../src/base/units.ts';
import type { Fault } from '../../event.ts';

export default {
  allows: 'shared',
  clock: 'control-plane',
  cause: ({ site }) => site.controls.shiftClock('control-plane', HOUR, 20 * SECOND),
} satisfies Fault;
