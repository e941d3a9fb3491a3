/** A primary fails with writes that it alone has, and crashes whenever it tries to roll them back. */
import { type Fault, isManagedReplicaSet } from '../../event.ts';
import { failOverWithWrites } from '../../failover.ts';
import { untilReady } from '../../judge/recovery.ts';
import { memberIn } from '../../requests.ts';

export default {
  needs: isManagedReplicaSet,
  allows: 'delay',
  async cause(scenario) {
    const primary = memberIn(scenario, 'PRIMARY');
    const endLimit = scenario.site.controls.addOptions(
      primary?.port ?? 0,
      '--setParameter rollbackTimeLimitSecs=1',
    );
    try {
      await failOverWithWrites(scenario, primary);
      await untilReady(scenario, scenario.shop);
    } finally {
      endLimit();
    }
  },
} satisfies Fault;
