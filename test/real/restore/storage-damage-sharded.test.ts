// @module-tag sharding
import { testDamage } from '../../support/damage/suite.ts';

for (const seed of ['s16', 's21']) testDamage(seed);
