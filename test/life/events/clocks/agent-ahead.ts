/** Puts the clock of the agent an hour ahead for 20 seconds. */

import { HOUR, SECOND } from '../../../../src/base/units.ts';
import type { Fault } from '../../event.ts';

export default {
  allows: 'shared',
  clock: 'agent',
  cause: ({ site }) => site.controls.shiftClock('agent', HOUR, 20 * SECOND),
} satisfies Fault;
