/** Deletes a snapshot, and cuts the power when the prune has begun to replace the index. */
import { powerCut, storedNames, untilMoment } from '../../powerCut.ts';
import { create } from '../../requests.ts';

export default powerCut(async (scenario) => {
  const { site } = scenario;
  const name = await create(scenario, 'backups', 'backup', 'create', 'shop');
  const index = (): string => storedNames(scenario, 'restic/index/*').toSorted().join();
  const before = index();
  await Promise.all([
    site.belay('backup', 'delete', name, '--yes', '--no-wait'),
    untilMoment('the prune changes the index', () => index() !== before),
  ]);
  return () =>
    scenario.until(`${name} is gone`, async () => (await site.stack.object('backups', name)) === null);
});
