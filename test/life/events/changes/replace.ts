/** Replaces the primary, which uploads the oplog. */
import { type Change, isReplicaSet } from '../../event.ts';
import { memberIn, operate } from '../../requests.ts';

export default {
  needs: isReplicaSet,
  run: (scenario) => operate(scenario, { type: 'Replace', member: memberIn(scenario, 'PRIMARY')?.name }),
} satisfies Change;
