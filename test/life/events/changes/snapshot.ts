/** Takes a snapshot on demand. */
import type { Change } from '../../event.ts';
import { create } from '../../requests.ts';

export default {
  async run(scenario) {
    await create(scenario, 'backups', 'backup', 'create', 'shop');
  },
} satisfies Change;
