/** Deletes the database, and applies its document again with an optional `dataSource`. */
import { type Change, isManaged } from '../../event.ts';
import { applyFields, backupPolicy, deleteShop, replaceData } from '../../requests.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { expected } = await deleteShop(scenario);
    const dataSource = { storage: backupPolicy(scenario)['storage'], optional: true };
    await replaceData(scenario, 'the database that was applied again', expected, () =>
      applyFields(scenario, { dataSource }),
    );
    // A later event may change the storage, which the field would have to follow.
    await applyFields(scenario, { dataSource: undefined });
  },
} satisfies Change;
