/** A primary fails with writes that it alone has, and rolls them back when it returns. */
import { type Fault, isReplicaSet } from '../../event.ts';
import { failOverWithWrites } from '../../failover.ts';

export default {
  needs: isReplicaSet,
  allows: 'delay',
  cause: (scenario) => failOverWithWrites(scenario),
} satisfies Fault;
