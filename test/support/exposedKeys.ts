/** Searches a database and a bucket for S3 keys, as someone who may only read them would. */
import { BSON } from 'mongodb';
import { s3Files } from '../../src/backup/storage/s3.ts';
import type { Database } from './database.ts';
import type { TestS3 } from './s3.ts';

/** The collections of `admin`, and optionally the oplog, that contain one of the keys. */
export const collectionsWith = (
  db: Database,
  keys: readonly string[],
  oplog = true,
): Promise<readonly string[]> =>
  db.withClient(async (client) => {
    const collections = await client.db('admin').collections();
    if (oplog) collections.push(client.db('local').collection('oplog.rs'));
    const found: string[] = [];
    for (const collection of collections) {
      const text = BSON.EJSON.stringify(await collection.find().toArray());
      if (keys.some((key) => text.includes(key))) found.push(collection.collectionName);
    }
    return found.sort();
  }, 'backup');

/** The files that contain one of the texts. The backups must have `compression: none`. */
export async function filesWith(s3: TestS3, texts: readonly string[]): Promise<readonly string[]> {
  const files = s3Files(s3.storage(), new AbortController().signal);
  const found: string[] = [];
  for (const key of await s3.keys()) {
    const data = await files.read(key);
    if (texts.some((text) => data?.includes(text))) found.push(key);
  }
  files.close?.();
  return found;
}
