/** Compares a migrated database with its source. */
import { hash } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { documentHashes, type RecordedState, recordData } from '../../../src/selftest/state.ts';
import { unexplained } from '../comparison/compare.ts';
import type { Database } from '../database.ts';

/** A collation's version differs by build, and the index option `background` has no effect. */
const NOT_COPIED = /,\[\\"version\\",\\"[\d.]+\\"\]|\["background",true\],/g;
/** The target accepts 5.0's buckets with mixed types only with this flag, which the server lists among the options. */
const MIXED_BUCKETS =
  '["storageEngine",{"wiredTiger":{"configString":"app_metadata=(timeseriesBucketsMayHaveMixedSchemaData=true)"}}],';

/** Adds the bytes of the buckets to the record of the data. */
async function recordExactly(client: MongoClient): Promise<RecordedState> {
  const state: Record<string, string> = {};
  for (const [key, value] of Object.entries(await recordData(client))) {
    state[key] = value.replace(NOT_COPIED, '').replace(MIXED_BUCKETS, '');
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
