/** Unmounts the storage, which leaves an empty local directory. */

import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE } from '../../../../src/base/units.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause({ site }) {
    await site.disk.cover('unmounted');
    await sleep(MINUTE);
    await site.disk.uncover();
  },
} satisfies Fault;
