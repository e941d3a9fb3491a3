/** Turns online snapshots on for the rest of the scenario, and takes one. */
import { type Change, NoEffect } from '../../event.ts';
import { backupPolicy, changeSpec, create, usableBackups } from '../../requests.ts';

export default {
  async run(scenario) {
    await changeSpec(scenario, { backup: { ...backupPolicy(scenario), snapshotMethod: 'Online' } });
    const name = await create(scenario, 'backups', 'backup', 'create', 'shop');
    const { snapshot } =
      (await usableBackups(scenario)).find(({ metadata }) => metadata.name === name)?.status ?? {};
    if (snapshot?.method !== 'online')
      throw new NoEffect(`the snapshot was not online: ${snapshot?.methodReason}`);
  },
} satisfies Change;
