/** Freezes the mount, like a dead NFS server, for long enough that an alert is due. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { type Fault, isOnDisk } from '../../event.ts';

export default {
  needs: isOnDisk,
  allows: 'delay',
  async cause({ site }) {
    site.disk.freeze(true);
    await sleep(190 * SECOND);
    site.disk.freeze(false);
  },
} satisfies Fault;
