/** The temporary mongod of a recovery job: its size, its result on each series, and that every wait for it ends. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { BSON, type MongoClient, Timestamp } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { withCopy } from '../../../src/agent/features/rehearsal/copy.ts';
import { prepareDirectory } from '../../../src/agent/features/snapshotRestore/dataDirectory.ts';
import type { RecoveryContext } from '../../../src/agent/jobs/context.ts';
import { configOf, OWN_ADDRESS } from '../../../src/agent/jobs/scratchConfig.ts';
import { withMongod } from '../../../src/agent/jobs/scratchMongod.ts';
import { runRestic } from '../../../src/backup/snapshots/cli.ts';
import { directoryFiles } from '../../../src/backup/storage/files.ts';
import { secret } from '../../../src/base/secret.ts';
import { GIB, MIB, SECOND } from '../../../src/base/units.ts';
import { insertRaw } from '../../../src/collections/oplog/insert.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import {
  MONGODB,
  MONGODB_6,
  MONGODB_6_EARLIER,
  MONGODB_7,
  MONGODB_8,
  MONGODB_8_3,
  MONGODB_DIR,
} from '../../support/mongodb.ts';
import { resticBuild } from '../../support/restic.ts';

const NEVER = new Promise<never>(() => {});

function contextOf(signal = new AbortController().signal): RecoveryContext {
  const directory = mkdtempSync(`${tmpdir()}/belay-scratch-`);
  mkdirSync(`${directory}/data`);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return {
    directory,
    restic: { executable: '', version: '' },
    mongod: `${MONGODB_DIR}/${MONGODB}/bin/mongod`,
    version: MONGODB,
    environment: {},
    options: {},
    memory: () => 100 * MIB,
    measures: new Set(),
    retrying() {},
    signal,
    progress() {},
    warn() {},
  };
}

test('a failure is reported although the event loop pauses just after mongod is killed', async () => {
  const failing = withMongod(contextOf(), {}, async (client) => {
    await client.db('local').collection('startup_log').findOne();
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000));
    throw new Error('the saved oplog has a gap');
  });
  await expect(failing).rejects.toThrow('gap');
});

test('work that never ends is given up when the job is aborted', async () => {
  const abort = new AbortController();
  const stuck = withMongod(contextOf(abort.signal), {}, () => {
    abort.abort(new Error('cancelled'));
    return NEVER;
  });
  await expect(stuck).rejects.toThrow('cancelled');
});

test('work that never ends is given up when mongod dies', async () => {
  const stuck = withMongod(contextOf(), {}, async (client) => {
    const { pid } = await client.db('admin').command({ serverStatus: 1 });
    process.kill(Number(pid), 'SIGKILL');
    return NEVER;
  });
  await expect(stuck).rejects.toThrow('SIGKILL');
});

test('spare memory goes to the cache, also on a build that lacks a parameter of its series', async () => {
  const context = {
    ...contextOf(),
    version: `${MONGODB_7}-19`,
    mongod: `${MONGODB_DIR}/${MONGODB_6}/bin/mongod`,
    memory: () => 4 * GIB,
  };
  expect(configOf(context, {})).toMatchObject({ setParameter: { perconaTelemetry: false } });
  const { wiredTiger } = await withMongod(context, {}, (client) =>
    client.db('admin').command({ serverStatus: 1 }),
  );
  expect(wiredTiger.cache['maximum bytes configured']).toBe(2 * GIB);
});

test.each([MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3])(
  'MongoDB %s accepts the small cache',
  async (version) => {
    const context = { ...contextOf(), version, mongod: `${MONGODB_DIR}/${version}/bin/mongod` };
    const { wiredTiger } = await withMongod(context, {}, (client) =>
      client.db('admin').command({ serverStatus: 1 }),
    );
    expect(wiredTiger.cache['maximum bytes configured']).toBe(48 * 2 ** 20);
  },
);

test('raw documents keep their bytes and order, also those that exceed a batch', async () => {
  const sizes = [5 * MIB, 1, 3 * MIB, 3 * MIB, 5 * MIB, 5 * MIB, ...Array<number>(10_001).fill(1)];
  const documents = sizes.map((size, _id) => BSON.serialize({ _id, data: Buffer.alloc(size, _id) }));
  await withMongod(contextOf(), {}, async (client) => {
    const db = client.db('shop');
    expect(await insertRaw(db, { insert: 'raw' }, Readable.from(documents))).toBe(sizes.length);
    const found = await db.collection('raw').find<Uint8Array>({}, { raw: true }).toArray();
    expect(Buffer.concat(found).equals(Buffer.concat(documents))).toBe(true);
  });
});

test.each([MONGODB_6_EARLIER, MONGODB_7])(
  'MongoDB %s appends an oplog entry over 16 MiB',
  async (version) => {
    const context = {
      ...contextOf(),
      version,
      mongod: `${MONGODB_DIR}/${version}/bin/mongod`,
      memory: () => GIB,
    };
    const data = Buffer.alloc(16 * MIB, 1);
    const entry = Buffer.from(BSON.serialize({ ts: new Timestamp({ t: 1, i: 1 }), data }));
    await withMongod(context, { appendsOplog: true }, async (client) => {
      const local = client.db('local');
      await local.createCollection('oplog.rs', { capped: true, size: GIB });
      await insertRaw(local, { insert: 'oplog.rs' }, Readable.from([entry]));
      const found = await local.collection('oplog.rs').findOne({}, { sort: { $natural: -1 } });
      expect(data.equals(found?.['data'].buffer)).toBe(true);
    });
  },
);

test('the entries of documents that are as deep as MongoDB allows are appended in their order', async () => {
  const nested = (levels: number): object => (levels === 0 ? {} : { a: nested(levels - 1) });
  const entries = [1, 232, 232, 1].map((levels, i) => ({
    ts: new Timestamp({ t: 1, i: i + 1 }),
    o: nested(levels),
  }));
  const context = { ...contextOf(), options: { 'setParameter.maxBSONDepth': 250 } };
  await withMongod(context, { appendsOplog: true }, async (client) => {
    const local = client.db('local');
    const oplog = await local.createCollection('oplog.rs', { capped: true, size: GIB });
    await insertRaw(
      local,
      { insert: 'oplog.rs' },
      Readable.from(entries.map((entry) => Buffer.from(BSON.serialize(entry)))),
    );
    expect((await oplog.find({}, { sort: { $natural: -1 } }).toArray()).reverse()).toMatchObject(entries);
  });
});

test("it has the member's options, except those that its build lacks or that would break its work", async () => {
  const parameters = {
    maxBSONDepth: 225,
    internalInsertMaxBatchSize: 7,
    notablescan: true,
    ofAnotherBuild: 1,
  };
  const options = {
    setParameter: parameters,
    'storage.wiredTiger.engineConfig.configString': 'cache_size=9G',
  };
  await withMongod({ ...contextOf(), options, memory: () => GIB }, {}, async (client) => {
    const admin = client.db('admin');
    const expected = { maxBSONDepth: 245, internalInsertMaxBatchSize: 7, notablescan: false };
    expect(await admin.command({ getParameter: '*' })).toMatchObject(expected);
    expect((await admin.command({ serverStatus: 1 }))['wiredTiger'].cache['maximum bytes configured']).toBe(
      GIB / 2,
    );
  });
});

test("a fatal assertion is named in the error and in the agent's log", async () => {
  const logged: string[] = [];
  const context = { ...contextOf(), logExit: (lines: readonly string[]) => logged.push(...lines) };
  await withMongod(context, {}, async () => {});
  writeFileSync(`${context.directory}/data/WiredTiger.wt`, 'damaged');
  await expect(withMongod(context, {}, async () => {})).rejects.toThrow(/WiredTiger\.wt.*\(assertion \d+\)/);
  expect(logged.join('\n')).toMatch(/Opening WiredTiger.*\(assertion \d+\)/s);
});

/** Saves the whole oplog as one chunk, and returns a time after its last entry. */
async function saveOplog(client: MongoClient, { directory, signal }: RecoveryContext): Promise<number> {
  const { t }: Timestamp = (await client.db('admin').command({ hello: 1 }))['lastWrite'].opTime.ts;
  const entries = await client
    .db('local')
    .collection('oplog.rs')
    .find<Uint8Array>({}, { raw: true })
    .toArray();
  const [from = '', to] = [t - 3600, t + 1].map((second) =>
    new Date(second * SECOND).toISOString().replace(/\D/g, '').slice(0, 14),
  );
  await directoryFiles(directory, signal).write(
    `pbmPitr/rs/${from.slice(0, 8)}/${from}-1.${to}-1.oplog`,
    Buffer.concat(entries),
  );
  return (t + 1) * SECOND;
}

const hashes = async (client: MongoClient): Promise<unknown> =>
  (await client.db('shop').command({ dbHash: 1 }))['collections'];

test.each([MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3])(
  'MongoDB %s opens a prepared directory without altering a table',
  async (version) => {
    const build = await resticBuild();
    const tools = {
      version,
      mongod: `${MONGODB_DIR}/${version}/bin/mongod`,
      restic: build,
      memory: () => GIB,
    };
    const origin = { ...contextOf(), ...tools };
    const repository = {
      storage: { type: 'filesystem', path: origin.directory } as const,
      password: secret('password'),
    };
    const restic = (...args: string[]) =>
      runRestic({ ...repository, build, workDirectory: `${origin.directory}/work` }, args, {
        signal: origin.signal,
      });
    await restic('init');
    const { snapshot, time, expected } = await withCopy(origin, async (client) => {
      const admin = client.db('admin');
      await admin.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 1 } });
      const concerns = client.db('config').collection('settings');
      let id: unknown;
      await new Workload(client, 1).round(async (done) => {
        if (done !== 20) return;
        await admin.command({ fsync: 1, lock: true });
        id = (await restic('backup', `${origin.directory}/data`)).at(-1)?.['snapshot_id'];
        await admin.command({ fsyncUnlock: 1 });
      });
      // The preparation replaces an undefined mode, which changes a replicated document.
      await concerns.updateMany({}, { $set: { 'defaultWriteConcern.w': 'absent' } });
      return { snapshot: String(id), expected: await hashes(client), time: await saveOplog(client, origin) };
    });

    const messages = new Set<string | undefined>();
    const target: RecoveryContext = {
      ...contextOf(),
      ...tools,
      progress: (...args) => messages.add(args[3]),
    };
    await prepareDirectory(target, {
      kind: 'directory',
      directory: 1,
      source: { ...repository, snapshot, replicaSet: 'rs', restoreTo: 0 },
      time,
      seed: {
        config: { _id: 'rehearsal', version: 1, members: [{ _id: 0, host: OWN_ADDRESS }] },
        term: 100,
        at: time,
      },
    });
    expect([...messages].join()).toContain('replaying the oplog, at 2');
    await withCopy(target, async (client) => {
      const { wiredTiger } = await client.db('admin').command({ serverStatus: 1 });
      expect(wiredTiger.session['table alter successful calls']).toBe(0);
      expect(await hashes(client)).toEqual(expected);
      expect(await client.db('admin').command({ getDefaultRWConcern: 1 })).toMatchObject({
        defaultWriteConcern: { w: 'majority' },
      });
      for (const { name } of await client.db('shop').listCollections({ type: 'collection' }).toArray()) {
        const collection = client.db('shop').collection(name);
        expect(await collection.estimatedDocumentCount(), name).toBe(await collection.countDocuments());
      }
    });
  },
);
