/** No write that was acknowledged with majority write concern is lost. */

import { objectsOf } from '../groundTruth.ts';
import type { Checker } from '../runContext.ts';

export const writes: Checker = ({ sim, clients }) => ({
  end: () => {
    for (const object of objectsOf(sim, 'MongoDB')) {
      if (object.metadata.deletionTimestamp !== null) continue;
      const lost = clients.get(object.metadata.name)?.lost(object) ?? [];
      if (lost.length > 0)
        sim.trace.fail(
          'WRITES',
          `${object.metadata.name} lost ${lost.length} acknowledged writes, the first is ${lost[0]}`,
        );
    }
  },
});
