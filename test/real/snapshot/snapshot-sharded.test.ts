// @module-tag restore
// @module-tag sharding
/**
 * A sharded cluster's snapshot on S3, taken under transfers and migrations. The tests build on each other.
 * `BELAY_TEST_VERSION` chooses the release, and `BELAY_TEST_MEMBERS` the size of each replica set.
 */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { openStorage } from '../../../src/backup/stored/run.ts';
import { secret } from '../../../src/base/secret.ts';
import { Backups } from '../../support/backups.ts';
import {
  type Books,
  bankSpec,
  divideShards,
  inspectBank,
  nextSecond,
  openBank,
  readBooks,
  soundBank,
  TOTAL,
  underTransfers,
} from '../../support/bank.ts';
import { untilMembersAgree } from '../../support/bankHistory.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { fromBucketAlone, install } from '../../support/installations.ts';
import { MONGODB_7, MONGODB_8, MONGODB_8_3 } from '../../support/mongodb.ts';
import { expectSkipped } from '../../support/oplogFile.ts';
import { clone, restore, restoreDocument, untilRestore } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup, snapshotPolicy } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = bankSpec(Number(process.env['BELAY_TEST_MEMBERS'] ?? 1));
/** A snapshot from before an upgrade is restored by the next series. */
const UPGRADED = SPEC['version'] === MONGODB_7 ? MONGODB_8 : MONGODB_8_3;

let s3: TestS3;
let stack: Stack;
let db: Database;
let backup: string;
let [busy, divided] = ['', ''];
let books: Readonly<Record<'snapshot' | 'busy' | 'divided', Books>>;

beforeAll(async () => {
  s3 = await startS3();
  stack = await install(s3);
  db = await Database.create(stack, 'bank', SPEC);
  await openBank(db);
  await underTransfers(db, async () => {
    await db.apply(snapshotPolicy('s3', true, '10s'));
    backup = await nextBackup(db);
    await nextSecond();
    busy = await nextSecond();
  });
  divided = await divideShards(db);
  const { restoreTo } = await new Backups(db).finished(backup);
  books = {
    snapshot: await readBooks(db, restoreTo),
    busy: await readBooks(db, busy),
    divided: await readBooks(db, divided),
  };
  await untilSaved(db, backup, divided);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('the snapshot covers every replica set', async () => {
  const { snapshot, rangeEndReason } = await new Backups(db).finished(backup);
  expect(snapshot?.parts?.map(({ replicaSet }) => replicaSet)).toEqual(['bank-cfg', 'bank-s0', 'bank-s1']);
  expect(rangeEndReason).toBeUndefined();
  expect((await db.status()).connectionString).toContain('tls=true');
  expect(Object.values(books).map(({ total }) => total)).toEqual([TOTAL, TOTAL, TOTAL]);
});

test('its proof restores a part of each replica set', async () => {
  const { proof } = await new Backups(db).untilSummary(
    ({ proof }) => proof?.state === 'Failed' || proof?.message.includes('replayed the oplog') === true,
  );
  expect(proof).toMatchObject({
    state: 'Proven',
    message: expect.stringContaining('bank-s1: restored a part'),
  });
});

test("a restore is exact between two shards' commits, between their index commits and inside a migration", async () => {
  await restore(db, 'divided', { backup, pointInTime: divided });
  expect(await readBooks(db)).toEqual(books.divided);
  expectSkipped((await untilRestore(stack, 'divided')).oplogFile);
  expect((await untilRestore(stack, 'divided')).message).toMatch(
    /^[^;]*; [^;]*; warning: index tags_1 of bank.indexed was still being built, and is not restored$/,
  );
  await untilMembersAgree(db);
  expect(await inspectBank(db)).toEqual(soundBank(db));
});

test('a collection is restored under another name, with its shard key and without orphans', async () => {
  const command = `restore create bank --backup ${backup} --collection bank.accounts --as bank.new --plan`;
  expect((await stack.belay(command.split(' '))).out).toMatch(/downloads\s+about/);
  const before = await readBooks(db);
  for (const name of ['moving', 'ledger']) {
    await restore(db, name, {
      backup,
      pointInTime: divided,
      namespaces: [`bank.${name}`],
      restoreAs: `bank.old-${name}`,
    });
    const { message } = await untilRestore(stack, name);
    expect(message).toMatch(/; downloaded \S+ \w+ of files from a snapshot of /);
    expect(message).not.toContain('fell back');
    await db.withClient(async (client) => {
      expect(await client.db('bank').collection(`old-${name}`).find().sort({ _id: 1 }).toArray()).toEqual(
        books.divided.documents[name],
      );
      const entry = await client
        .db('config')
        .collection<{ _id: string; key: unknown }>('collections')
        .findOne({ _id: `bank.old-${name}` });
      expect(entry?.key).toEqual(name === 'ledger' ? undefined : { _id: 1 });
    }, 'backup');
  }
  expect(await readBooks(db)).toEqual(before);
});

test('a restore that fails on one shard leaves the cluster running on its data', async () => {
  const { prefix = '', snapshot } = await new Backups(db).finished(backup);
  const { bucket, endpointUrl, caPem } = s3;
  const credentials = { accessKeyId: secret(s3.accessKeyId), secretAccessKey: secret(s3.secretAccessKey) };
  const files = await openStorage(
    {
      type: 's3',
      bucket,
      endpointUrl,
      caPem,
      prefix,
      credentials,
      region: 'us-east-1',
      forcePathStyle: true,
    },
    new AbortController().signal,
  );
  const key = `restic/snapshots/${snapshot?.parts?.at(-1)?.oplogId}`;
  const [content, processes, before] = [await files.read(key), stack.mongods(), await readBooks(db)];
  await files.write(key, Buffer.alloc(content!.length, 1));
  await stack.apply(restoreDocument(db, 'damaged', { backup }));
  const status = await untilRestore(stack, 'damaged');
  await files.write(key, content!);
  files.close?.();
  expect(status).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/on bank-s1-0: .*no data was changed/),
  });
  expect(processes).toEqual(expect.arrayContaining((await db.members()).map((member) => db.pidOf(member))));
  expect(await readBooks(db)).toEqual(before);
});

test("without a time, all shards have the snapshot's time", async () => {
  await restore(db, 'plain', { backup });
  expect(await readBooks(db)).toEqual(books.snapshot);
  expect(await inspectBank(db)).toEqual(soundBank(db));
});

test("a new installation clones it from the bucket alone, and never connects to the source's ports", async () => {
  const callers = await fromBucketAlone(s3, db, backup, async (fresh, imported) => {
    const dataSource = { backup: imported, pointInTime: busy };
    const copy = await clone(fresh, 'busy', { ...bankSpec(1), version: UPGRADED, dataSource });
    expect(await readBooks(copy)).toEqual(books.busy);
    expect(await inspectBank(copy)).toEqual(soundBank(copy));
  });
  expect(callers).toEqual([]);
});
