/** Compares a migrated database with its source. */
import { hash } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { documentHashes, type RecordedState, recordData } from '../../../src/selftest/state.ts';
import { unexplained } from '../comparison/compare.ts';
import type { Database } from '../database.ts';

const COLLATION_VERSION = /,\[\\"version\\",\\"[\d.]+\\"\]/g;
/** The target accepts 5.0's buckets with mixed types only with this flag, which the server lists among the options. */
const MIXED_BUCKETS = /\["storageEngine",[^\]]*MixedSchemaData[^\]]*\],/;
/** This index option has no effect. */
const BACKGROUND = '["background",true],';

/** Removes the options that each server sets itself from a recorded value. */
export const withoutServerDetails = (value: string): string =>
  value.replace(MIXED_BUCKETS, '').replace(COLLATION_VERSION, '');

/** Adds the bytes of the buckets to the record of the data. */
async function recordExactly(client: MongoClient): Promise<RecordedState> {
  const state: Record<string, string> = {};
  for (const [key, value] of Object.entries(await recordData(client))) {
    state[key] = withoutServerDetails(value).replaceAll(BACKGROUND, '');
    const [, db = '', name] = /^([^.]*)\.(.*) options$/.exec(key) ?? [];
    if (!value.startsWith('timeseries ')) continue;
    const buckets = await documentHashes(client.db(db).collection(`system.buckets.${name}`));
    state[`${db}.${name} buckets`] = `${buckets.length} ${hash('sha256', buckets.sort().join())}`;
  }
  return state;
}

/** One line for each collection, view or index that differs. Documents are compared byte for byte. */
export async function differencesFrom(source: MongoClient, db: Database): Promise<string[]> {
  const [expected, actual] = await Promise.all([
    recordExactly(source),
    db.withClient(recordExactly, 'backup'),
  ]);
  if (Object.keys(expected).length === 0) throw new Error('the source is empty');
  return unexplained(expected, actual, { kinds: [] });
}
