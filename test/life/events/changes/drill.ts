/** Runs a restore drill. */
import type { Change } from '../../event.ts';
import { create } from '../../requests.ts';
import { NAMESPACE } from '../../site/application.ts';

export default {
  async run(scenario) {
    await create(scenario, 'restoredrills', 'backup', 'drill', 'shop', '--collection', NAMESPACE);
  },
} satisfies Change;
