import { testDamage } from '../../support/damage/suite.ts';

for (const seed of ['13', '14', '15']) testDamage(seed);
