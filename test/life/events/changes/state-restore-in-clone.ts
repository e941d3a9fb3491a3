/** Loses the control plane while a deleted database is being brought back, and restores a state from that time. */
import { type Change, isManaged } from '../../event.ts';
import { bringBack, deleteShop, replaceData } from '../../requests.ts';
import { backUpState, restoreState } from '../../stateRestore.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { command, expected } = await deleteShop(scenario);
    await replaceData(scenario, 'the clone that a state restore interrupted', expected, async () => {
      const release = scenario.site.controls.block('temporary');
      await bringBack(scenario, command);
      await scenario.until('the preparation of the clone', () =>
        /prepar|download|replay|recover/i.test(scenario.shop.status.now ?? ''),
      );
      await backUpState(scenario).finally(release);
      await restoreState(scenario);
    });
  },
} satisfies Change;
