/** BELAY_DAMAGE_SEEDS=5,s21 runs other cases. The regular cases are in several files, so that each fits into a CI run. */
import { testDamage } from '../../support/damage/suite.ts';

for (const seed of (process.env['BELAY_DAMAGE_SEEDS'] ?? '10,29').split(',')) testDamage(seed);
