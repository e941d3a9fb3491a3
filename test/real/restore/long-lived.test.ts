// @builds 8.0
/** The history has query settings only from MongoDB 8.0 on. */
import { testLongLived } from '../../support/longLived/suite.ts';

testLongLived('ReplicaSet', 'logical');
