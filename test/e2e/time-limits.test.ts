/** The driver documents its option `signal` for only some operations, so this checks each kind that Belay limits. */
import { type ChildProcess, spawn } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Db, MongoClient, MongoOperationTimeoutError } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { timeLimit } from '../../src/driver/command.ts';
import { freePort } from '../support/engine/freePort.ts';
import { killChild } from '../support/hosts.ts';
import { MONGODB, MONGODB_DIR } from '../support/mongodb.ts';

const directory = mkdtempSync(path.join(tmpdir(), 'belay-limits-'));
let mongod: ChildProcess;
let client: MongoClient;

beforeAll(async () => {
  const port = await freePort();
  const options = ['--dbpath', directory, '--port', `${port}`, '--nounixsocket'];
  mongod = spawn(path.join(MONGODB_DIR, MONGODB, 'bin/mongod'), options, { stdio: 'ignore' });
  client = new MongoClient(`mongodb://127.0.0.1:${port}`, { maxPoolSize: 1 });
  await client
    .db('shop')
    .collection('orders')
    .insertMany([{ n: 1 }, { n: 2 }]);
});
afterAll(async () => {
  await killChild(mongod);
  await client?.close();
  rmSync(directory, { recursive: true });
});

/** A signal takes a moment to stop every thread. */
const isFrozen = (): boolean =>
  globSync(`/proc/${mongod.pid}/task/*/stat`).every((file) => /\) T /.test(readFileSync(file, 'utf8')));

type Limit = ReturnType<typeof timeLimit>;
const orders = (db: Db) => db.collection('orders');

test.each(
  Object.entries<(db: Db, limit: Limit) => Promise<unknown>>({
    command: (db, limit) => db.command({ ping: 1 }, limit),
    find: (db, limit) => orders(db).find({}, limit).toArray(),
    findOne: (db, limit) => orders(db).findOne({}, limit),
    aggregate: (db, limit) => orders(db).aggregate([], limit).toArray(),
    'aggregate on a database': (db, limit) => db.aggregate([{ $documents: [{}] }], limit).toArray(),
    distinct: (db, limit) => orders(db).distinct('n', {}, limit),
    estimatedDocumentCount: (db, limit) => orders(db).estimatedDocumentCount(limit),
    listDatabases: (db, limit) => db.admin().listDatabases(limit),
    listCollections: (db, limit) => db.listCollections({}, limit).toArray(),
    listIndexes: (db, limit) => orders(db).listIndexes(limit).toArray(),
    insertOne: (db, limit) => orders(db).insertOne({}, limit),
    updateOne: (db, limit) => orders(db).updateOne({ n: 0 }, { $set: { n: 0 } }, limit),
    replaceOne: (db, limit) => orders(db).replaceOne({ n: 0 }, {}, limit),
    deleteMany: (db, limit) => orders(db).deleteMany({ n: 0 }, limit),
    bulkWrite: (db, limit) => orders(db).bulkWrite([{ deleteOne: { filter: { n: 0 } } }], limit),
  }),
)('%s ends when the server is frozen, and the client works afterwards', async (_, operation) => {
  const db = client.db('shop');
  await operation(db, timeLimit());
  mongod.kill('SIGSTOP');
  await expect.poll(isFrozen, { timeout: 30_000 }).toBe(true);
  // The second operation waits for the only connection.
  const failures = [200, 100].map((limit) => operation(db, timeLimit(limit)).then(String, String));
  const outcomes = await Promise.race([Promise.all(failures), sleep(10_000, [])]);
  mongod.kill('SIGCONT');
  expect(outcomes.map((text) => text.replace(/^\w+: /, ''))).toEqual([
    'no response within 200 ms',
    'no response within 100 ms',
  ]);
  await operation(db, timeLimit());
});

test('a cursor that runs out of time fails, and does not seem complete', async () => {
  const limit = timeLimit(1_000);
  const read = async () => {
    for await (const _ of orders(client.db('shop')).find({}, { ...limit, batchSize: 1 })) await sleep(1_100);
  };
  await expect(read()).rejects.toThrow(MongoOperationTimeoutError);
});

test('no file sets timeoutMS, which the driver ignores', () => {
  const files = globSync('{src,test}/**/*.ts', { exclude: ['**/time-limits.test.ts'] });
  expect(files).toContain('src/driver/command.ts');
  expect(files.filter((file) => /\btimeoutMS[:,]|\btimeoutMS \}/.test(readFileSync(file, 'utf8')))).toEqual(
    [],
  );
});
