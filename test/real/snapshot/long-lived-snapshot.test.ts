// @module-tag archive
// @module-tag restore
/** Restores of the long-lived replica set with a recovery window. `BELAY_TEST_ARCHIVE=0` saves the oplog with PBM. */
import { vi } from 'vitest';
import { testLongLived } from '../../support/longLived/suite.ts';

vi.stubEnv('BELAY_TEST_ARCHIVE', process.env['BELAY_TEST_ARCHIVE'] ?? '1');
testLongLived('ReplicaSet', 'snapshot');
