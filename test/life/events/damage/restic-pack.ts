/** Damages the newest pack of the repository. */

import { damageNewest } from '../../damage.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'loss',
  cause: (scenario) => damageNewest(scenario, 'restic/data/*/*'),
} satisfies Fault;
