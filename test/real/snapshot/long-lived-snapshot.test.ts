// @module-tag restore
import { testLongLived } from '../../support/longLived/suite.ts';

testLongLived('ReplicaSet', 'snapshot');
