/** The archive of three members equals their oplog through failures, and survives the loss of everything else. */
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { listFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/stored/run.ts';
import { MIB, SECOND } from '../../../src/base/units.ts';
import { timeOf } from '../../../src/collections/oplog/timestamp.ts';
import type { StorageTarget } from '../../../src/protocol/storage.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import {
  archivedWrites,
  compareWithOplog,
  segmentsIn,
  startWithoutPbm,
  windowPolicy,
} from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild, killHost, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION, fillOplog, PASSWORD, shrinkOplogs } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3'];
const OUTAGE = Number(process.env['BELAY_OUTAGE_SECONDS'] ?? 15) * SECOND;
const CANARY = 'canary-Zq83hXk1';
const SPEC = { type: 'ReplicaSet', members: 3, version: MONGODB };

let s3: TestS3;
let stack: Stack;
let db: Database;
let backups: Backups;
let storage: StorageTarget;

async function untilArchived(time = Date.now()): Promise<void> {
  const reached = async () => (await segmentsIn(storage, 'shop')).some(({ end }) => timeOf(end.ts) > time);
  await stack.until(() => sleep(500).then(reached), 'the archive');
}

async function expectEqualAfter(failure: () => Promise<unknown>): Promise<void> {
  await db.underWrites(failure);
  await untilArchived();
  const { entries, ...rest } = await db.withClient(
    (client) => compareWithOplog(storage, 'shop', client),
    'backup',
  );
  expect(rest).toEqual({ chains: 1, differing: 0 });
  expect(entries).toBeGreaterThan(await db.countWrites());
}

const primaryHost = async (): Promise<string> => (await db.member({ state: 'PRIMARY' })).hostName ?? '';

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm([])]);
  await Promise.all(HOSTS.map((host) => startHost(stack, host)));
  await applyS3Storage(stack, s3, 's3', ENCRYPTION);
  db = await Database.create(stack, 'shop', { ...SPEC, ...windowPolicy('s3') });
  backups = new Backups(db);
  storage = s3.storage((await backups.finished(await nextBackup(db))).prefix);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('the largest document', () =>
  expectEqualAfter(async () => {
    await db.withClient((client) =>
      client
        .db('live')
        .collection('large')
        .insertOne({ text: 'x'.repeat(16 * MIB - 40) }),
    );
  }));

test("the primary's agent and the control plane are killed", () =>
  expectEqualAfter(async () => {
    const host = await primaryHost();
    await Promise.all([killChild(stack.server.process), killChild(stack.agents.get(host))]);
    await untilArchived();
    stack.server = await stack.startServer('server');
    await startHost(stack, host);
    await db.ready();
  }));

test('a killed primary rolls back the writes that only it had', () =>
  expectEqualAfter(async () => {
    const host = await primaryHost();
    const others = HOSTS.filter((other) => other !== host);
    await db.withClient(async (client) => {
      await Promise.all(others.map((other) => killHost(stack, other)));
      await client
        .db('live')
        .collection('lost')
        .insertOne({}, { writeConcern: { w: 1, journal: true } });
      await sleep(4 * SECOND);
      await killHost(stack, host);
    });
    await Promise.all(others.map((other) => startHost(stack, other)));
    await untilArchived();
    await startHost(stack, host);
    await db.ready();
    expect(await db.withClient((client) => client.db('live').collection('lost').countDocuments())).toBe(0);
  }));

test('an outage of S3', { timeout: OUTAGE + 400 * SECOND }, () =>
  expectEqualAfter(async () => {
    await s3.stop();
    await sleep(OUTAGE);
    await backups.untilSummary(({ pitr }) => pitr !== 'Running');
    await s3.start();
    await backups.condition('Configured');
  }),
);

test('a suspension under a writer archives every acknowledged write', async () => {
  const writer = await MajorityWriter.start(await stack.connect('shop', 'shop-app'), 200);
  await writer.proceeds();
  await stack.run('suspend', 'shop').finally(() => writer.close());
  const archived = new Set(await archivedWrites(storage, 'shop'));
  expect(writer.acknowledged.filter((id) => !archived.has(id))).toEqual([]);
  await stack.run('resume', 'shop');
  await backups.condition('Configured');
});

test('after the loss of all hosts, the bucket has the writes until the last upload, and none is readable', async () => {
  await db.change({ backup: { storage: 's3', recoveryWindow: '14d' } });
  const acknowledged: number[] = [];
  await db.withClient(async (client) => {
    // The end falls just before an upload.
    for (const end = Date.now() + 29 * SECOND; Date.now() < end; await sleep(50)) {
      await client.db('live').collection('last').insertOne({ CANARY });
      acknowledged.push(Date.now());
    }
    await Promise.all(HOSTS.map((host) => killHost(stack, host)));
  });
  await stack.stop();
  await withStorage(s3.storage(), AbortSignal.timeout(stack.patience), async (files) => {
    for (const { key } of await listFiles(files, '')) {
      const data = await files.read(key);
      const secrets = [CANARY, s3.secretAccessKey, PASSWORD, 'AGE-SECRET-KEY'];
      expect(
        secrets.filter((text) => data?.includes(text)),
        key,
      ).toEqual([]);
    }
  });
  stack = await startWithoutPbm();
  await applyS3Storage(stack, s3, 's3', ENCRYPTION);
  await stack.run('backup', 'import', 's3');
  db = new Database(stack, 'shop', { ...SPEC, members: 1 });
  writeFileSync(`${stack.dir}/shop.json`, JSON.stringify(db.document()));
  await stack.run('restore', 'clone', 'shop', 'shop', '--time', 'latest', '-f', `${stack.dir}/shop.json`);
  const restored = await db.withClient(
    (client) => client.db('live').collection('last').countDocuments(),
    'backup',
  );
  const end = timeOf((await segmentsIn(storage, 'shop')).at(-1)!.end.ts);
  console.log(`${acknowledged.at(-1)! - acknowledged[restored - 1]!} ms of acknowledged writes are missing`);
  expect(restored).toBeGreaterThanOrEqual(Math.max(1, acknowledged.filter((time) => time < end).length));
});

test('an outage that outlasts the oplog warns, ends the range and starts a snapshot', async () => {
  await stack.run('delete', 'mongodb', 'shop', '--accept-loss', 'writes', '--yes');
  db = await Database.create(stack, 'small', {
    ...SPEC,
    members: 1,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy('s3'),
  });
  backups = new Backups(db);
  await backups.untilSummary(({ restorable }) => restorable.length > 0);
  await shrinkOplogs(db);
  await s3.stop();
  const stopped = Date.now();
  const overwritten = async () =>
    (await db.commandOnEach({ serverStatus: 1, oplog: 1 })).every(
      ({ oplog }) => oplog.earliestOptime.t * SECOND > stopped,
    );
  let writes = 0;
  await fillOplog(db, async () => ++writes > 80);
  await backups.condition('ArchiveOplogRunningOut');
  await fillOplog(db, async () => ++writes > 115);
  await db.commandOnEach({ fsync: 1 });
  await fillOplog(db, overwritten);
  await s3.start();
  await nextBackup(db, stopped);
  const { restorable } = await backups.untilSummary(({ restorable }) => restorable.length === 2);
  expect(restorable.map(({ endReason }) => endReason)).toEqual([expect.stringContaining('gap'), undefined]);
  await backups.condition('Configured');
});
