/** The control plane boots with its clock years behind, and NTP then corrects it. */
import { DAY } from '../../../../src/base/units.ts';
import type { Fault } from '../../event.ts';
import { bootWithWrongClock } from '../../machines.ts';

export default {
  allows: 'shared',
  clock: 'control-plane',
  onlyByName: true,
  cause: (scenario) => bootWithWrongClock(scenario, -1500 * DAY),
} satisfies Fault;
