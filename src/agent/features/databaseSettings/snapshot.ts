/** The settings record of a snapshot. It is a file in the data directory, so restic encrypts it and deletes it with the snapshot. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { MongoClient } from 'mongodb';
import { changedSince } from '../../../backup/settings/contents.ts';
import { PRIVATE } from '../../../system/files.ts';
import { compareWithRecord, recordedAt, recordSchema, type SettingsRecord } from './record.ts';

const fileIn = (dataPath: string): string => join(dataPath, 'belay-settings.json');

export const writeRecordFile = (dataPath: string, record: SettingsRecord): Promise<void> =>
  writeFile(fileIn(dataPath), JSON.stringify(record), { mode: PRIVATE });

export const removeRecordFile = (dataPath: string): Promise<void> => rm(fileIn(dataPath), { force: true });

/** Compares recovered data, which still has its oplog, with the record. Null if they agree, or if the snapshot has no record. */
export async function compareSnapshot(client: MongoClient, dataPath: string): Promise<string | null> {
  const text = await readFile(fileIn(dataPath), 'utf8').catch(() => null);
  if (text === null) return null;
  const [contents] = Object.values(recordSchema.parse(JSON.parse(text)).contents);
  // An older agent leaves the file in the data that it restores, so the record can be older than the oplog.
  const replayed = contents && (await changedSince(client, recordedAt(contents)));
  return contents && replayed ? compareWithRecord(client, contents, replayed) : null;
}
