// @module-tag upgrade
/** The repair of dumps that have a document twice, on S3. The tests run in order. */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { documentsOf } from '../../../src/backup/storage/documents.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { MIB } from '../../../src/base/units.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, stateOf } from '../../support/comparison/restores.ts';
import { startCountingProxy } from '../../support/countingProxy.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { installRelease } from '../../support/release.ts';
import { range } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { Stack } from '../../support/stack.ts';

const [SMALL, LARGE] = [4_000, 66];
const DOCUMENTS = SMALL + LARGE;
let stack: Stack;
let s3: TestS3;
let db: Database;
let expected: RecordedState;
let released: BackupStatus;

const cacheOf = (client: MongoClient): Collection<{ _id: number; text?: string }> =>
  client.db('shop').collection('cache');

/** The large documents keep a scan busy after it has read the small ones. */
async function fill(client: MongoClient): Promise<void> {
  const text = createHash('shake128', { outputLength: MIB / 2 }).digest('hex');
  await cacheOf(client).insertMany(range(DOCUMENTS).map((_id) => ({ _id, ...(_id >= SMALL && { text }) })));
}

let moved = 0;

/** Transactions move small documents to the end of the collection, so its contents are the same at every time. */
const backUp = (name: string, compression: string): Promise<BackupStatus> =>
  db.withClient(async (client) => {
    let running = true;
    const move = (_id: number): Promise<void> =>
      client.withSession((session) =>
        session.withTransaction(
          async () => {
            await cacheOf(client).deleteOne({ _id }, { session });
            await cacheOf(client).insertOne({ _id }, { session });
          },
          { writeConcern: { w: 1 } },
        ),
      );
    const write = async (): Promise<void> => {
      for (; running; moved++) await Promise.all([sleep(20), move(moved % SMALL)]);
    };
    const taken = new Backups(db).take(name, { compression }).finally(() => {
      running = false;
    });
    return (await Promise.all([taken, write()]))[0];
  }, 'backup');

async function dumped(
  { prefix, pbmName }: BackupStatus,
  suffix: string,
  endpointUrl = s3.endpointUrl,
): Promise<number> {
  const files = s3Files({ ...s3.storage(prefix), endpointUrl }, new AbortController().signal);
  let count = 0;
  for await (const _ of documentsOf(files, `${pbmName}/shop/shop.cache${suffix}`, suffix)) count++;
  files.close?.();
  return count;
}

beforeAll(async () => {
  const executable = await installRelease('0.3.0');
  [stack, s3] = await Promise.all([Stack.start({ executable, env: await pbmEnvironment() }), startS3()]);
  stack.patience *= 2;
  await applyS3Storage(stack, s3, 's3');
  db = await Database.create(stack, 'shop', {
    type: 'ReplicaSet',
    members: 1,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 's3', schedules: PBM_SCHEDULES },
  });
  await db.withClient(fill, 'backup');
  expected = await stateOf(db);
  released = await backUp('released', 's2');
  await stack.upgrade();
  await db.change({});
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('a dump is read to its end although the connections break', async () => {
  const proxy = await startCountingProxy(s3, 8 * MIB);
  expect(await dumped(released, '.s2', proxy.endpointUrl).finally(proxy.close)).toBe(
    await dumped(released, '.s2'),
  );
  expect(proxy.requests.length).toBeGreaterThan(1);
});

test('a backup is repaired before it succeeds', async () => {
  const status = await backUp('current', 'lz4');
  expect(status.problem).toBeUndefined();
  expect(await dumped(status, '.lz4')).toBeLessThan(DOCUMENTS);
  expect(await restoreAndCompare(db, { backup: 'current' }, expected)).toEqual(EQUAL);
});

test('a backup of Belay 0.3.0 is repaired when it is restored', async () => {
  expect(await dumped(released, '.s2')).toBeGreaterThan(DOCUMENTS);
  expect(await restoreAndCompare(db, { backup: 'released' }, expected)).toEqual(EQUAL);
  expect((await s3.keys()).filter((key) => key.includes('belay-repair'))).toEqual([]);
  expect((await new Backups(db).finished('released')).problem).toBeUndefined();
});
