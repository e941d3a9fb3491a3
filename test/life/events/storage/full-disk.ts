/** Fills the storage. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause({ site }) {
    await site.disk.fill(true);
    await sleep(45 * SECOND);
    await site.disk.fill(false);
  },
} satisfies Fault;
