// @module-tag restore
/**
 * Seeded snapshots of one member under a writer, with a fault in each. A snapshot restores exactly or has failed, and leaves no
 * spool or local copy. BELAY_SEEDS=20 runs that many seeds, from BELAY_SEED on; nine have every fault. The tests run in order.
 */
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withRecoveredData } from '../../../src/agent/features/snapshotRestore/replay.ts';
import { readSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { withStorage } from '../../../src/backup/storage/open.ts';
import { makeRng, type Rng } from '../../../src/base/rng.ts';
import { secret } from '../../../src/base/secret.ts';
import { GIB, KIB, MIB, SECOND } from '../../../src/base/units.ts';
import type { S3Storage } from '../../../src/protocol/storage.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { resticBuild } from '../../support/restic.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { type SlowBucket, serveSlowBucket } from '../../support/slowBucket.ts';
import { recoveryContext } from '../../support/snapshotSource.ts';
import { checkRepository, ENCRYPTION, PASSWORD, SNAPSHOT, spools } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

const ROWS = 320;
const RESERVE = GIB;
/** A local copy leaves a tenth of the disk free, so with this much only a spool fits. */
const [DISK, CROWDED] = [20 * GIB, 1.75 * GIB];

interface Row {
  readonly _id: number;
  /** The number of the client's write. */
  readonly write: number;
  readonly data: Buffer;
}

let stack: Stack;
let s3: TestS3;
let bucket: SlowBucket;
let disk: XfsDisk;
let db: Database;
let backups: Backups;
let client: MongoClient;
let admin: MongoClient;
let storage: S3Storage;
/** The client's record: the writes so far, one after the other. */
let acknowledged = 0;

const rowsIn = (from: MongoClient): Collection<Row> =>
  from.db('live').collection('rows', { promoteBuffers: true, writeConcern: { w: 'majority' } });
const rowOf = (write: number): Row => ({
  _id: (write * 77) % ROWS,
  write,
  data: createHash('shake128', { outputLength: 64 * KIB })
    .update(String(write))
    .digest(),
});

async function write(): Promise<void> {
  const row = rowOf(acknowledged);
  await rowsIn(client).replaceOne({ _id: row._id }, row, { upsert: true });
  acknowledged++;
}

async function isHeld(): Promise<boolean> {
  const { syncdelay } = await admin.db('admin').command({ getParameter: 1, syncdelay: 1 });
  return (
    syncdelay === 0 || (await admin.db('admin').command({ currentOp: 1, opid: null }))['fsyncLock'] === true
  );
}

const policy = (fields: object) =>
  windowPolicy('bucket', { archiveInterval: '10s', proof: { enabled: false }, ...fields });

const untilActivity = (name: string, activity: string): Promise<unknown> =>
  backups.until(
    name,
    ({ message = '', finishedAt }) => finishedAt !== undefined || message.includes(activity),
  );

async function killAgent(): Promise<void> {
  await killChild(stack.agents.get('local'));
  await stack.until(() => spools(stack).length === 0, 'the removal of the spool without an agent');
  await stack.startAgent('local');
}

/** Returns the number of writes in the snapshot, which must hold exactly the first ones. */
async function restoredWrites(name: string): Promise<number> {
  const { id, replicaSet, lastWrite } = (await withStorage(
    storage,
    AbortSignal.timeout(stack.patience),
    (files) => readSnapshotMetadata(files, name),
  ))!;
  const context = recoveryContext(stack.dir, MONGODB, await resticBuild());
  const source = {
    storage,
    password: secret(PASSWORD),
    name,
    snapshot: id,
    replicaSet,
    restoreTo: lastWrite.seconds * SECOND,
  };
  return withRecoveredData(context, { source, allFilesReason: 'a test' }, async (copy) => {
    const rows = await rowsIn(copy).find().sort({ write: 1 }).toArray();
    const count = (rows.at(-1)?.write ?? 0) + 1;
    const differs = (row: Row, at: number): boolean => {
      const expected = rowOf(count - ROWS + at);
      return row._id !== expected._id || row.write !== expected.write || !expected.data.equals(row.data);
    };
    expect([rows.length, rows.filter(differs).map(({ write }) => write)]).toEqual([ROWS, []]);
    expect(await copy.db('live').command({ validate: 'rows', full: true })).toMatchObject({ valid: true });
    return count;
  }).finally(() => rmSync(context.directory, { recursive: true }));
}

interface Fault {
  /** Of the Backup's state and message. */
  readonly outcome: RegExp;
  /** Returns the function that ends it. By default, it leaves no room for a local copy. */
  readonly before?: () => () => void;
  readonly during?: (name: string, rng: Rng) => Promise<void>;
  readonly overflows?: true;
  /** The copy is uploaded in the end. */
  readonly copies?: true;
}

const FAULTS: Readonly<Record<string, Fault>> = {
  'the agent is killed during the hold': {
    outcome: /^(Failed the agent restarted|Succeeded)/,
    during: async (_, rng) => {
      while (!(await isHeld())) await sleep(10);
      await sleep(rng.below(500));
      await killAgent();
    },
  },
  'the agent is killed during the upload of the spool': {
    outcome: /^(Failed the agent restarted|Succeeded)/,
    during: async (name, rng) => {
      await untilActivity(name, 'uploading the spool');
      await sleep(rng.below(2 * SECOND));
      await killAgent();
    },
  },
  'the spool is full': {
    outcome: /^Succeeded/,
    overflows: true,
    // mongod may add or delete a journal file of 100 MiB.
    before: () => disk.keepFree(RESERVE + 150 * MIB),
  },
  'the volume fills up during the upload of the spool': {
    outcome: /^Failed the spool was deleted/,
    during: async (name) => {
      await whileRefusing(name, async () => {
        const free = disk.leaveFree(RESERVE / 3);
        await backups.finished(name).finally(free);
      });
    },
  },
  'the upload of the spool fails for a while': {
    outcome: /^Succeeded/,
    during: (name, rng) => whileRefusing(name, () => sleep(rng.below(3 * SECOND))),
  },
  'the upload of the spool is denied': {
    outcome: /^Failed .*HTTP 403/,
    during: (name) =>
      whileRefusing(name, async () => {
        bucket.refusal = 403;
        await backups.finished(name);
      }),
  },
  'the agent is killed during the upload of a local copy': {
    outcome: /^Failed the agent restarted/,
    before: () => () => {},
    during: (name) => whileRefusing(name, killAgent),
  },
  'the upload of a local copy fails for a while': {
    outcome: /^Succeeded/,
    copies: true,
    before: () => () => {},
    during: (name, rng) => whileRefusing(name, () => sleep(rng.below(3 * SECOND))),
  },
  'the volume fills up during the upload of a local copy, and a spool takes over': {
    outcome: /^Succeeded/,
    before: () => () => {},
    during: (name) =>
      whileRefusing(name, async () => {
        const free = disk.leaveFree(RESERVE - 20 * MIB);
        await stack.until(() => spools(stack).length === 0, 'the removal of the copy').finally(free);
      }),
  },
};

/** The bucket refuses packs from the hold on. Runs `work` once the snapshot has reported that, and must hold nothing. */
async function whileRefusing(name: string, work: () => Promise<unknown>): Promise<void> {
  while (!(await isHeld())) await sleep(10);
  bucket.refusal = 503;
  try {
    await untilActivity(name, 'retrying after a storage error');
    expect([await isHeld(), spools(stack).length]).toEqual([false, 1]);
    await work();
  } finally {
    bucket.refusal = null;
  }
}

const FIRST_SEED = Number(process.env['BELAY_SEED'] ?? 0);
/** By default: a killed agent, a full spool, and a full volume under a spool and under a local copy. */
const SEEDS = process.env['BELAY_SEEDS'] ? range(Number(process.env['BELAY_SEEDS'])) : [0, 2, 3, 8];
const CASES = SEEDS.map((n) => {
  const [seed, faults] = [FIRST_SEED + n, Object.entries(FAULTS)];
  const [title, fault] = faults[seed % faults.length]!;
  const method = (seed + Math.floor(seed / faults.length)) % 2 === 0 ? 'Online' : 'Locked';
  return [seed, method, title, fault] as const;
});

describe.skipIf(!canMountXfs)('snapshots with a spool or a local copy', () => {
  beforeAll(async () => {
    [stack, s3] = await Promise.all([startWithoutPbm([]), startS3()]);
    bucket = await serveSlowBucket(s3.endpointUrl);
    disk = new XfsDisk(stack.agentDir(), DISK, { reflinks: false });
    await stack.startAgent('local');
    await applyS3Storage(stack, { ...s3, endpointUrl: bucket.endpointUrl }, 'bucket', ENCRYPTION);
    const oplog = { additionalMongodConfig: { replication: { oplogSizeMB: 50 } } };
    db = await Database.create(stack, 'orders', {
      ...ONE_MEMBER,
      ...oplog,
      maintenance: { interruption: 'Allowed' },
      ...policy({}),
    });
    backups = new Backups(db);
    [client, admin] = await Promise.all([
      stack.connect('orders', 'databaseAdmin'),
      stack.connect('orders', 'clusterAdmin'),
    ]);
    const { lastSuccessful } = await backups.untilSummary(
      ({ lastSuccessful }) => lastSuccessful !== undefined,
    );
    storage = s3.storage((await backups.finished(lastSuccessful!.name)).prefix);
    while (acknowledged < ROWS) await write();
  });
  afterAll(async () => {
    await Promise.all([client?.close(), admin?.close()]);
    disk?.unmount();
    await stack?.stop();
    bucket?.close();
    await s3?.close();
  });

  test('maxUploadRate limits the upload', async () => {
    await db.change(policy({ snapshotMethod: 'Online', maxUploadRate: '2Mi' }));
    await backups.request('limited', SNAPSHOT);
    await untilActivity('limited', 'uploading the copy');
    const began = performance.now();
    const { addedBytes = 0 } = (await backups.finished('limited')).snapshot ?? {};
    expect(addedBytes).toBeGreaterThan(20 * MIB);
    expect((addedBytes * SECOND) / (performance.now() - began)).toBeLessThan(2.5 * MIB);
  });

  test.each(CASES)('seed %i, %s: %s', async (seed, snapshotMethod, _, fault) => {
    const [rng, name] = [makeRng(seed), `seed-${seed}`];
    await db.change(policy({ snapshotMethod }));
    for (let left = 20 + rng.below(ROWS / 2); left > 0; left--) await write();
    const [first, uploadsInHold] = [acknowledged, [] as Promise<boolean>[]];
    await db.command({ fsync: 1 });
    const end = fault.before?.() ?? disk.leaveFree(CROWDED);
    bucket.rate = 10 * MIB;
    bucket.onPack = () => uploadsInHold.push(isHeld());
    let isRunning = true;
    const writing = (async () => {
      for (; isRunning; await sleep(200)) await write();
    })();
    await backups.request(name, SNAPSHOT);
    await fault.during?.(name, rng);
    const {
      state,
      message,
      snapshot,
      pbmName = '',
    } = await backups.finished(name).finally(() => {
      isRunning = false;
    });
    await writing;
    end();
    bucket.rate = Number.POSITIVE_INFINITY;
    expect(`${state} ${message}`).toMatch(fault.outcome);
    expect([await isHeld(), spools(stack), await s3.keys(`${storage.prefix}/restic/locks`)]).toEqual([
      false,
      [],
      [],
    ]);
    expect((await Promise.all(uploadsInHold)).includes(true)).toBe(fault.overflows === true);
    if (state !== 'Succeeded') return;
    expect(snapshot?.method).toBe(snapshotMethod === 'Online' ? 'online' : 'twoPass');
    expect(snapshot?.copyBytes !== undefined).toBe(fault.copies === true);
    expect(snapshot?.overflowBytes !== undefined).toBe(fault.overflows === true);
    expect(await restoredWrites(pbmName)).toSatisfy((count) => count >= first && count <= acknowledged);
  });

  test('the repository is intact', () => checkRepository(stack, storage));

  test('a volume without room for the spool is named before the next snapshot', async () => {
    await db.change(policy({ snapshotMethod: 'Locked' }));
    const free = disk.keepFree(RESERVE - 150 * MIB);
    const { problems } = await backups.untilProblem('SnapshotSpaceLow').finally(free);
    expect(JSON.stringify(problems)).toContain('it will upload what does not fit while');
  });
});
