/** Restores of a replica set with BELAY_BENCH_MEGABYTES (2048) of documents, without and with secondary indexes. */
import { snapshotPolicy } from '../test/support/snapshotRestores.ts';
import type { BenchResult } from './lib.ts';
import { MEMBERS, restoreTimes } from './restoreTimes.part.ts';
import { MONGOD } from './snapshot.part.ts';

export const name = 'snapshot-indexes';

export const run = (): AsyncIterable<BenchResult> =>
  restoreTimes({
    name,
    policy: snapshotPolicy('disk', true),
    ratioAtMost: 0.17,
    spec: { type: 'ReplicaSet', members: MEMBERS, ...MONGOD },
  });
