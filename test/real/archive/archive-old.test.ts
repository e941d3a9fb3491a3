// @module-tag restore
/** The archive on a storage with two years of history. `BELAY_OLD_BACKUPS=1000` runs it at full size. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { segmentKey } from '../../../src/backup/archive/layout.ts';
import { inBatches } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/stored/run.ts';
import { DAY } from '../../../src/base/units.ts';
import { timestampAt } from '../../../src/collections/oplog/timestamp.ts';
import { segmentsIn, startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { EQUAL, restoreAndCompare, stateOf, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { type CountingProxy, OLD_BACKUPS, startCountingProxy } from '../../support/oldStorage.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const TOPOLOGIES = {
  ReplicaSet: ONE_MEMBER,
  ShardedCluster: { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 },
};

let stack: Stack;
let s3: TestS3;
let proxy: CountingProxy;

beforeAll(async () => {
  [stack, s3] = await Promise.all([startWithoutPbm(), startS3()]);
  proxy = await startCountingProxy(s3);
  await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
});
afterAll(async () => {
  await stack?.stop();
  proxy?.close();
  await s3?.close();
});

/** One segment for each day. They pass a listing but cannot be read. */
async function addHistory(prefix: string, set: string): Promise<void> {
  const { keyId = '' } = (await segmentsIn(s3.storage(prefix), set))[0] ?? {};
  const now = Date.now();
  const daysAgo = (days: number) => ({ ts: timestampAt(now - days * DAY), term: 1n });
  await withStorage(s3.storage(prefix), AbortSignal.timeout(stack.patience), (files) =>
    inBatches(range(OLD_BACKUPS), (day) => {
      const contents = { timeline: 0, start: daysAgo(day + 2), end: daysAgo(day + 1), plainBytes: 1 };
      return files.write(segmentKey(set, contents, keyId, 3), 'old');
    }),
  );
}

test.for(Object.entries(TOPOLOGIES))(
  'a %s resumes and restores without reading its history',
  async ([type, spec]) => {
    const db = await Database.create(stack, type.toLowerCase(), {
      ...spec,
      type,
      version: MONGODB,
      maintenance: { interruption: 'Allowed' },
      ...windowPolicy('s3', { recoveryWindow: '1100d' }),
    });
    const backup = await nextBackup(db);
    const { prefix = '', replicaSets = [] } = await new Backups(db).finished(backup);
    await killChild(stack.agents.get('local'));
    for (const set of replicaSets) await addHistory(prefix, set);
    await stack.startAgent('local');
    await insert(db, 'shop.orders', range(100));
    const [expected, pointInTime] = [await stateOf(db), await nextSecond()];
    await insert(db, 'shop.orders', [100]);
    await untilSaved(db, backup, pointInTime);
    expect(await restoreAndCompare(db, { backup, pointInTime }, expected)).toEqual(EQUAL);
    expect(proxy.requests.filter(({ line }) => /^[^?]*\/0000_/.test(line))).toEqual([]);
    await db.delete();
  },
);
