/** Restores in place, and then to the first time that is offered after that, which normally precedes the new snapshot. */

import { type Change, isManaged } from '../../event.ts';
import { offeredTime, timeTarget } from '../../judge/exact.ts';
import { restoreInPlace } from '../../requests.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { shop } = scenario;
    const first = offeredTime(scenario, { inPlace: true });
    await restoreInPlace(scenario, ['create', 'shop', ...first.flags], first.expected);
    const restoredAt = Date.now();
    const range = () => shop.rangesInPlace.find(({ to }) => to > restoredAt);
    await scenario.until('a range after the restore', () => range() !== undefined);
    const second = timeTarget(scenario, range()!.from);
    await restoreInPlace(scenario, ['create', 'shop', ...second.flags], second.expected);
  },
} satisfies Change;
