/** A stack with real PBM and S3, for tests of restores and clones. */

import { globSync, readFileSync, writeFileSync } from 'node:fs';
import type { Document } from 'mongodb';
import type { Restore } from '../../src/model/kinds/restore.ts';
import type { BackupStatus } from '../../src/mongodb/plan/protection/backup/types.ts';
import { applyS3Storage, Backups, documentOf, untilStatus } from './backups.ts';
import { Database, type Fields } from './database.ts';
import { MONGODB } from './mongodb.ts';
import { pbmEnvironment } from './pbm.ts';
import { PBM_SCHEDULES } from './pbmSchedules.ts';
import { startS3, type TestS3 } from './s3.ts';
import { Stack } from './stack.ts';

type RestoreStatus = Partial<NonNullable<Restore['status']>>;

export const ONE_MEMBER = { type: 'ReplicaSet', members: 1, version: MONGODB };
export const WITH_PITR = {
  backup: { storage: 's3', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
};
export const PITR_ON_DISK = { backup: { ...WITH_PITR.backup, storage: 'disk' } };

export const restoreDocument = (db: Database, name: string, spec: Fields): Fields =>
  documentOf('Restore', name, { mongodbResourceRef: { name: db.name }, ...spec });

/** The BackupStorage is named `s3`. */
export async function startWithStorage(): Promise<{ stack: Stack; s3: TestS3 }> {
  const [stack, s3] = await Promise.all([Stack.start({ env: await pbmEnvironment() }), startS3()]);
  try {
    await applyS3Storage(stack, s3, 's3');
  } catch (error) {
    await Promise.all([stack.stop(), s3.close()]);
    throw error;
  }
  return { stack, s3 };
}

export const untilRestore = (
  stack: Stack,
  name: string,
  reached = (status: RestoreStatus): boolean => status.finishedAt !== undefined,
): Promise<RestoreStatus> => untilStatus(stack, 'restores', name, reached);

export const backUp = (db: Database, name: string): Promise<BackupStatus> => new Backups(db).take(name);

async function untilRestored(db: Database, name: string): Promise<void> {
  const status = await untilRestore(db.stack, name);
  if (status.state !== 'Succeeded') throw new Error(`restore ${name}: ${status.message}`);
  await db.ready();
}

export async function restore(db: Database, name: string, spec: Fields): Promise<void> {
  await db.stack.apply(restoreDocument(db, name, spec));
  await untilRestored(db, name);
}

/** Applies a MongoDB with a `dataSource`, and returns it with the name of its Restore. */
export async function startClone(
  stack: Stack,
  name: string,
  spec: Fields,
): Promise<{ db: Database; restore: string }> {
  const db = new Database(stack, name, spec);
  await db.apply({});
  const object = await stack.object('mongodb', name);
  return { db, restore: `${name}-clone-${object?.metadata.uid?.slice(0, 8)}` };
}

export async function clone(stack: Stack, name: string, spec: Fields): Promise<Database> {
  const started = await startClone(stack, name, spec);
  await untilRestored(started.db, started.restore);
  return started.db;
}

export async function insert(db: Database, namespace: string, ids: readonly number[]): Promise<void> {
  const [database, collection = ''] = namespace.split('.');
  await db.withClient(
    (client) =>
      client
        .db(database)
        .collection<{ _id: number }>(collection)
        .insertMany(ids.map((_id) => ({ _id }))),
    'databaseAdmin',
  );
}

export const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** The sorted ids in every application collection. */
export const contents = (db: Database, login = 'databaseAdmin'): Promise<Record<string, unknown[]>> =>
  db.withClient(async (client) => {
    const found: Record<string, unknown[]> = {};
    const { databases } = await client.db().admin().listDatabases({ nameOnly: true });
    for (const { name } of databases.filter((d) => !['admin', 'config', 'local'].includes(d.name)))
      for (const collection of await client.db(name).collections())
        found[collection.namespace] = await collection
          .find()
          .sort({ _id: 1 })
          .map(({ _id }) => _id)
          .toArray();
    return found;
  }, login);

export const readAdmin = (db: Database, collection: string, filter: Document = {}): Promise<Document[]> =>
  db.withClient((client) => client.db('admin').collection(collection).find(filter).toArray(), 'backup');

/** Writes 1 and 2 to `shop.marks`, and returns a time between the two once the backup's oplog includes both. */
export async function timeBetweenMarks(db: Database, backup: string): Promise<string> {
  await insert(db, 'shop.marks', [1]);
  const time = Math.ceil(Date.now() / 1000 + 1) * 1000;
  await db.stack.until(() => Date.now() > time + 1000, 'the next second');
  await insert(db, 'shop.marks', [2]);
  const written = Date.now();
  await untilStatus<BackupStatus>(
    db.stack,
    'backups',
    backup,
    (s) => Date.parse(s.restorableUntil ?? '') > written,
  );
  return new Date(time).toISOString();
}

/** Restores while the application inserts into a collection of `shop`, until an insert succeeds again after a rejection. Returns the first error. */
export function restoreUnderWriter(
  db: Database,
  name: string,
  spec: Fields,
  collection: string,
): Promise<string | undefined> {
  return db.withClient(async (client) => {
    const target = client.db('shop').collection(collection);
    let error: string | undefined;
    const write = async (): Promise<boolean> => {
      try {
        await target.insertOne({ at: new Date() });
        return error !== undefined;
      } catch (failure) {
        error ??= String(failure);
        return false;
      }
    };
    await Promise.all([
      restore(db, name, spec),
      db.stack.until(write, 'a rejected write, then an accepted one'),
    ]);
    return error;
  });
}

/** Truncates a collection's file on a filesystem storage once Belay has checked it, and repairs it after the restore. */
export async function failRestore(
  db: Database,
  name: string,
  spec: Fields,
  namespace: string,
): Promise<RestoreStatus> {
  const { destination, pbmName } = await new Backups(db).finished(String(spec['backup']));
  const files = globSync(`${destination}/${pbmName}/*/${namespace}.*`).map((path) => ({
    path,
    content: readFileSync(path),
  }));
  await db.stack.apply(restoreDocument(db, name, spec));
  await untilRestore(
    db.stack,
    name,
    ({ stage = 'verifyBackup', finishedAt }) => stage !== 'verifyBackup' || finishedAt !== undefined,
  );
  for (const { path, content } of files) writeFileSync(path, content.subarray(0, content.length / 2));
  const status = await untilRestore(db.stack, name);
  for (const { path, content } of files) writeFileSync(path, content);
  return status;
}

/** The BackupStorage is a directory named `disk`. */
export async function startWithDisk(agents: readonly string[] = ['local']): Promise<Stack> {
  const stack = await Stack.start({ agents, env: await pbmEnvironment() });
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups` }),
  );
  return stack;
}

/** The users `backup` and `databaseAdmin` can still write. */
export const underWriteBlock = <T>(db: Database, work: () => Promise<T>): Promise<T> =>
  db.withClient(async (client) => {
    const block = (global: boolean): Promise<unknown> =>
      client.db('admin').command({ setUserWriteBlockMode: 1, global });
    await block(true);
    return work().finally(() => block(false));
  }, 'backup');
