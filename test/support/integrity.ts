/** Damages a member's index, and reads the files that Belay has preserved. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, globSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { BSON, type Document, MongoClient } from 'mongodb';
import { KIB } from '../../src/base/units.ts';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import type { StatusProblem } from '../../src/model/kinds/statusProblem.ts';
import type { Database } from './database.ts';
import { dataDirectoryOf } from './hosts.ts';
import { MONGODB_DIR } from './mongodb.ts';
import { freePorts, kill } from './stack.ts';

const INDEX = { at: 1 };
const DOCUMENTS = 12_000;
/** Past the file's header and its first page. The index is built last, so its pages are contiguous. */
const DAMAGE_OFFSET = 32 * KIB;

/** Fills a collection of the database `live`, and gives it the index `at_1`. */
export async function fillIndexed(client: MongoClient, name: string, options = {}): Promise<void> {
  const collection = client.db('live').collection(name);
  await collection.insertMany(Array.from({ length: DOCUMENTS }, (_, i) => ({ at: new Date(i * 999_983) })));
  await collection.createIndex(INDEX, options);
}

/** Overwrites 8 KiB of that index on one member, and kills its process, which has the pages in its cache. Returns the file. */
export async function damageIndex(db: Database, member: MemberStatus, name: string): Promise<string> {
  const pid = db.pidOf(member)!;
  const status = (): Promise<Document> => db.commandOn(member, { replSetGetStatus: 1 });
  let ident: string | undefined;
  await db.stack.until(async () => {
    const stats = await db.commandOn(member, { collStats: name }, undefined, 'live');
    ident = stats['indexDetails']?.at_1?.uri?.replace('statistics:table:', '');
    return ident !== undefined && stats['indexBuilds'].length === 0;
  }, `the index of ${name} on ${member.name}`);
  // Otherwise the recovery would build the index again.
  const built = (await status())['optimes'].appliedOpTime.ts;
  await db.stack.until(async () => {
    await db.commandOn(member, { fsync: 1 });
    return (await status())['lastStableRecoveryTimestamp'].greaterThanOrEqual(built);
  }, `a checkpoint of ${member.name}`);
  const file = path.join(dataDirectoryOf(pid), `${ident}.wt`);
  kill(pid, 'SIGSTOP');
  const descriptor = openSync(file, 'r+');
  writeSync(descriptor, Buffer.alloc(8 * KIB, 'x'), 0, 8 * KIB, DAMAGE_OFFSET);
  closeSync(descriptor);
  kill(pid);
  await db.stack.until(() => (db.pidOf(member) ?? pid) !== pid, `a new process of ${member.name}`);
  return file;
}

/** Reads the whole index on one member. */
export async function readIndex(db: Database, member: MemberStatus, name: string): Promise<Document> {
  const count = { count: name, query: { at: { $gte: new Date(0) } }, hint: INDEX };
  return db.commandOn(member, count, await db.login('databaseAdmin'), 'live');
}

export const problemsWith = (
  status: { readonly problems?: readonly StatusProblem[] | undefined },
  code: string,
): readonly StatusProblem[] => status.problems?.filter((problem) => problem.code === code) ?? [];

/** The documents of a collection in the directory that a problem names. `version` can open a data directory. */
export async function preservedDocuments(
  { code, details }: StatusProblem,
  namespace: string,
  version: string,
  storageOptions: Document = {},
): Promise<readonly Document[]> {
  const directory = details?.path ?? '';
  if (code === 'RolledBack') return globSync(`${directory}/${namespace}/*.bson`).flatMap(readBsonFile);
  const [port] = await freePorts(1);
  const config = path.join(os.tmpdir(), `belay-preserved-${port}.conf`);
  writeFileSync(config, JSON.stringify({ storage: { ...storageOptions, dbPath: directory } }));
  const options = ['--config', config, '--port', `${port}`, '--nounixsocket'];
  const recovery = ['--setParameter', 'recoverFromOplogAsStandalone=true'];
  const server = spawn(`${MONGODB_DIR}/${version}/bin/mongod`, [...options, ...recovery], {
    stdio: 'ignore',
  });
  const exited = once(server, 'exit');
  const client = new MongoClient(`mongodb://127.0.0.1:${port}`, { serverSelectionTimeoutMS: 120_000 });
  const [db, collection = ''] = namespace.split('.');
  try {
    return await client.db(db).collection(collection).find().toArray();
  } finally {
    await client.close();
    server.kill();
    await exited;
    rmSync(config);
  }
}

function readBsonFile(file: string): readonly Document[] {
  const bytes = readFileSync(file);
  const documents: Document[] = [];
  for (let at = 0; at < bytes.length;)
    at = BSON.deserializeStream(bytes, at, 1, documents, documents.length, {});
  return documents;
}
