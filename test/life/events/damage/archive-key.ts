/** Damages the key of an archive. */

import { damageNewest } from '../../damage.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'loss',
  cause: (scenario) => damageNewest(scenario, 'oplog/*/key-*.age'),
} satisfies Fault;
