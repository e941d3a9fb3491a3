// @module-tag sharding
import { testLongLived } from '../../support/longLived/suite.ts';

testLongLived('ShardedCluster', 'logical');
