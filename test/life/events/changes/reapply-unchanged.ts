/** Deletes the database, and applies the same document again. It must wait, and its remedy must bring the data back. */
import { type Change, isManaged } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { applyFields, deleteShop, replaceData } from '../../requests.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { site, shop } = scenario;
    const remedy = (): string | undefined =>
      shop.status.remedies?.find(({ action }) => action === 'RestoreBackup')?.command;
    const { expected } = await deleteShop(scenario);
    await replaceData(scenario, 'the database that waited for its restore', expected, async () => {
      // The event "recreate" leaves the clone's source in the spec.
      await applyFields(scenario, { dataSource: undefined });
      const appliedAt = Date.now();
      await scenario.until(
        'the offer to restore',
        () => shop.readAt > appliedAt && (shop.isReady || remedy() !== undefined),
      );
      const command = remedy();
      if (command === undefined)
        throw new Violation('Safe defaults', 'shop started empty over its own backups');
      scenario.say(`following the remedy: ${command}`);
      await site.belay(...command.split(' ').slice(1), '--no-wait');
    });
  },
} satisfies Change;
