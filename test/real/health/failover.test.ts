// @module-tag nightly
// @module-tag backup
/**
 * A database loses the larger of its two sites twice. The second failover restores a state backup from before the first.
 * BELAY_LAYOUTS=three,equal,unequal adds the other layouts.
 */
import { describe } from 'vitest';
import { testLosses } from '../../support/failover/losses.ts';
import type { Layout } from '../../support/failover/stretched.ts';
import { isolated } from '../../support/namespaces.ts';

isolated('the failover to another site', import.meta.filename, () => {
  describe('QRM-11 QRM-13 a replica set', () =>
    testLosses({
      layouts: (process.env['BELAY_LAYOUTS'] ?? 'unequal').split(',') as Layout[],
      losses: [
        ['powered off', 'without'],
        ['cut off', 'with'],
      ],
    }));
});
