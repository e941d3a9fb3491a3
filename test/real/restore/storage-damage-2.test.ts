import { testDamage } from '../../support/damage/suite.ts';

for (const seed of ['2', '5', '6']) testDamage(seed);
