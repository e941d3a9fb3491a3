/** Migrates the database into a new one while its application writes, and compares the copy with the ledger. */
import { type Change, isManaged } from '../../event.ts';
import { Migration, shopAsSource } from '../../migration.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { application, ledger } = scenario.shop;
    await Migration.run(scenario, await shopAsSource(scenario), (migration) =>
      application.whilePaused(async () => {
        await migration.cutOver();
        await migration.compare(ledger);
      }),
    );
  },
} satisfies Change;
