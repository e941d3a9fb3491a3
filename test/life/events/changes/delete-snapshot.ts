/** Takes a snapshot and deletes it, which prunes the repository. */
import type { Change } from '../../event.ts';
import { create } from '../../requests.ts';

export default {
  async run(scenario) {
    const name = await create(scenario, 'backups', 'backup', 'create', 'shop');
    await scenario.site.belay('backup', 'delete', name, '--yes', '--no-wait');
    await scenario.until(
      `${name} is gone`,
      async () => (await scenario.site.stack.object('backups', name)) === null,
    );
  },
} satisfies Change;
