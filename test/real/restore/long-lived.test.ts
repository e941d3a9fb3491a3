import { testLongLived } from '../../support/longLived/suite.ts';

testLongLived('ReplicaSet', 'logical');
