/** Deletes the database, and runs the printed command that brings it back. */
import { type Change, isManaged } from '../../event.ts';
import { bringBack, deleteShop, replaceData } from '../../requests.ts';

export default {
  needs: isManaged,
  async run(scenario) {
    const { command, expected } = await deleteShop(scenario);
    await replaceData(scenario, 'the database that was brought back', expected, () =>
      bringBack(scenario, command),
    );
  },
} satisfies Change;
