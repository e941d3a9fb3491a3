// @module-tag sharding
import { testDamage } from '../../support/damage/suite.ts';

testDamage('s16');
