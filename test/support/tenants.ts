/** Compares collections that were restored under new names with their originals. */
import type { Db, Document, IndexOptions } from 'mongodb';
import type { RecordedState } from '../../src/selftest/state.ts';

const EXPIRY = /\["expireAfterSeconds",\d+\],|,?\["expireAfterSeconds",\d+\]/;

/** The entries whose names begin with `prefix`, without that prefix. A restored copy has no expiry. */
export const stateUnder = (state: RecordedState, prefix: string): RecordedState =>
  Object.fromEntries(
    Object.entries(state)
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, value]) => [key.slice(prefix.length), value.replace(EXPIRY, '')]),
  );

const OLD = new Date(1e12);
export const PARTIAL_TTL: IndexOptions = {
  expireAfterSeconds: 20,
  partialFilterExpression: { kind: 'short' },
};

/** Creates a collection for each kind of TTL. Their documents have expired. */
export async function fillExpiring(db: Db): Promise<void> {
  const timeseries = { timeField: 'at', metaField: 'kind' };
  await db.collection('plain').createIndex({ at: 1 }, { expireAfterSeconds: 0 });
  await db.collection('partial').createIndex({ at: -1 }, PARTIAL_TTL);
  await db.createCollection('clustered', {
    clusteredIndex: { key: { _id: 1 }, unique: true },
    expireAfterSeconds: 30,
  });
  await db.createCollection('series', { timeseries, expireAfterSeconds: 40 });
  await db.createCollection('partialSeries', { timeseries, expireAfterSeconds: 1_500_000_000 });
  await db.collection('partialSeries').createIndex({ at: 1 }, PARTIAL_TTL);
  for (const name of EXPIRING)
    await db.collection<Document & { _id: Date }>(name).insertOne({ _id: OLD, at: OLD, kind: 'short' });
}

export const EXPIRING: readonly string[] = ['plain', 'partial', 'clustered', 'series', 'partialSeries'];

/** By collection and index, the TTLs that `listCollections` and `listIndexes` show to a client. */
export async function listedTtls(db: Db): Promise<Record<string, number>> {
  const ttls: Record<string, number> = {};
  for (const { name, type, options } of await db.listCollections({}, { nameOnly: false }).toArray()) {
    if (type === 'view' || /^(system|belay)\./.test(name)) continue;
    if (options?.['expireAfterSeconds'] !== undefined) ttls[name] = options['expireAfterSeconds'];
    for (const { name: index, expireAfterSeconds } of await db.collection(name).indexes())
      if (expireAfterSeconds !== undefined) ttls[`${name} ${index}`] = expireAfterSeconds;
  }
  return ttls;
}
