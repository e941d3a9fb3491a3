/** Forces a cutover while the application keeps writing to the source. */
import { type Change, isManaged } from '../../event.ts';
import { Migration, shopAsSource } from '../../migration.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { application, ledger } = scenario.shop;
    await Migration.run(scenario, await shopAsSource(scenario), async (migration) => {
      await migration.cutOver(true);
      await application.whilePaused(() => migration.compare(ledger));
    });
  },
} satisfies Change;
