import { testDamage } from '../../support/damage/suite.ts';

for (const seed of ['29', '38']) testDamage(seed);
