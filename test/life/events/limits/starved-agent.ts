/** Makes the agent miss its time-outs for 45 seconds, while the members run as usual. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { starveAgent } from '../../../support/limits.ts';
import type { Fault } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';

export default {
  allows: 'shared',
  async cause({ site, period, newClients }) {
    await starveAgent(site.stack, () => sleep(45 * SECOND));
    const visits = newClients.visits.filter(({ at }) => at > period.from);
    if (period.isAlone && visits.some(({ worked, status }) => worked && status?.state === 'Down'))
      throw new Violation('Healthy or told', 'a starved agent reported an outage');
  },
} satisfies Fault;
