/** Damages restic's record of the newest snapshot. */

import { damageNewest } from '../../damage.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'loss',
  cause: (scenario) => damageNewest(scenario, 'restic/snapshots/*'),
} satisfies Fault;
