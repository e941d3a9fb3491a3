/** Damages a recent segment of the archive. Earlier times must stay restorable. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { damageNewest } from '../../damage.ts';
import { type Fault, isOnDisk } from '../../event.ts';
import { checkLatest, checkTarget, timeTarget } from '../../judge/exact.ts';
import { Violation } from '../../judge/violation.ts';

export default {
  needs: isOnDisk,
  allows: 'loss',
  async cause(scenario) {
    const before = (scenario.shop.ranges.at(-1)?.to ?? 0) - SECOND;
    await sleep(10 * SECOND);
    // A member uploads the last segment again if it is missing.
    await damageNewest(scenario, 'oplog/*/*/*.zst.age', { skip: 1 });
    if (!scenario.period.isAlone) return;
    await sleep(10 * SECOND);
    await checkLatest(scenario);
    if (!scenario.shop.offers(before))
      throw new Violation('Contained', 'a damaged segment has withdrawn earlier times');
    await checkTarget(scenario, () => timeTarget(scenario, before));
  },
} satisfies Fault;
