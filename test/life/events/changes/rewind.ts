/** Rewinds a tenant in place, and undoes that. */
import type { Change } from '../../event.ts';
import { rewind } from '../../rewind.ts';

export default { run: (scenario) => rewind(scenario) } satisfies Change;
