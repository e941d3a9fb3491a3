/** BELAY_DAMAGE_SEEDS=5,s21 runs other cases.  */
import { testDamage } from '../../support/damage/suite.ts';

for (const seed of (process.env['BELAY_DAMAGE_SEEDS'] ?? '10').split(',')) testDamage(seed);
