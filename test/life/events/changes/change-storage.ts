/** Moves the backups between the directory and the bucket. */
import type { Change } from '../../event.ts';
import { applyFields, backupPolicy, readPlan, usableBackups } from '../../requests.ts';

export default {
  needs: ({ offsite }) => offsite === undefined,
  leaves: (shape) => ({ ...shape, storage: shape.storage === 'disk' ? 's3' : 'disk' }),
  async run(scenario) {
    const { storage } = scenario.shape;
    readPlan(scenario, await applyFields(scenario, { backup: { ...backupPolicy(scenario), storage } }));
    await scenario.until(`a snapshot on ${storage}`, async () => {
      const newest = (await usableBackups(scenario)).at(-1)?.status;
      return newest?.storage === storage && newest.restorableUntil !== undefined;
    });
  },
} satisfies Change;
