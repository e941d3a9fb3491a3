import { testDamage } from '../../support/damage/suite.ts';

for (const seed of ['5', '9', '10']) testDamage(seed);
