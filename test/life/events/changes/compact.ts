/** Compacts every member. */
import type { Change } from '../../event.ts';
import { operate } from '../../requests.ts';

export default {
  run: (scenario) => operate(scenario, { type: 'Compact' }),
} satisfies Change;
