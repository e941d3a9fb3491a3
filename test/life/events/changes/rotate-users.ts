/** Rotates the system users' passwords. */
import type { Change } from '../../event.ts';
import { operate } from '../../requests.ts';

export default {
  run: (scenario) => operate(scenario, { type: 'RotateUsers' }),
} satisfies Change;
