import { MIB } from '../../../src/base/units.ts';
import type { EffectiveSettings } from '../../../src/protocol/effectiveSettings.ts';
import type { ExistingPbm } from '../../../src/protocol/pbm/commands.ts';

export const OWN_PBM: ExistingPbm = { storage: 's3 vault/orders', pitr: true, agents: ['old0:27017'] };

/** Of a member on which nothing was changed. */
export const effectiveSettings = (changes: Partial<EffectiveSettings> = {}): EffectiveSettings => ({
  options: {},
  parameters: {},
  cacheBytes: 256 * MIB,
  profilers: {},
  replicated: {},
  localCollections: [],
  hasPreImages: false,
  ...changes,
});
