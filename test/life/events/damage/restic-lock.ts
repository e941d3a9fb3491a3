/** Leaves an unreadable lock in the repository, which must not stop the next snapshot. */

import { randomBytes } from 'node:crypto';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { HOUR } from '../../../../src/base/units.ts';
import { storedFiles } from '../../damage.ts';
import { type Fault, isOnDisk } from '../../event.ts';
import { create } from '../../requests.ts';

export default {
  needs: isOnDisk,
  allows: 'none',
  async cause(scenario) {
    const locks = `${storedFiles(scenario, 'restic')[0]}/locks`;
    mkdirSync(locks, { recursive: true });
    const [file, longAgo] = [`${locks}/${randomBytes(32).toString('hex')}`, new Date(Date.now() - 2 * HOUR)];
    writeFileSync(file, randomBytes(150));
    utimesSync(file, longAgo, longAgo);
    if (scenario.period.isAlone) await create(scenario, 'backups', 'backup', 'create', 'shop');
  },
} satisfies Fault;
