/** Finds the collections, views and indexes of a mongod that have a collation. */
import type { Document, MongoClient } from 'mongodb';
import { publicName } from '../../collections/collectionKind.ts';
import { type CollatedObject, type CollationUse, LISTED_COLLATED } from '../../model/mongodb/collation.ts';
import { ask, memberRead } from './options.ts';

/** The simple collation has no version. */
const VERSIONS = ['collation.version', 'md.options.collation.version', 'md.indexes.spec.collation.version'];

/** One pass over the catalog, which opens no collection and includes unfinished indexes. */
const PIPELINE = [
  { $listCatalog: {} },
  // A time series collection is listed again as its buckets.
  {
    $match: {
      $or: VERSIONS.map((path) => ({ [path]: { $exists: true } })),
      viewOn: { $not: /^system\.buckets\./ },
    },
  },
  {
    $project: Object.fromEntries(
      ['db', 'name', 'md.indexes.spec.name', ...VERSIONS].map((path) => [path, 1]),
    ),
  },
  { $sort: { db: 1, name: 1 } },
];

/** A collection with a default collation stands for its indexes too. */
function objectsOf({ db, name, md }: Document): readonly CollatedObject[] {
  const namespace = `${db}.${publicName(name)}`;
  if (md === undefined) return [{ kind: 'view', namespace }];
  if (md.options?.collation?.version) return [{ kind: 'collection', namespace }];
  return (md.indexes as readonly Document[])
    .filter(({ spec }) => spec.collation?.version)
    .map(({ spec }) => ({ kind: 'index', namespace, index: spec.name }));
}

export async function readCollations(client: MongoClient): Promise<CollationUse> {
  const explain = { find: 'system.version', collation: { locale: 'en' } };
  const { queryPlanner } = await ask(client, { explain, verbosity: 'queryPlanner' });
  const objects = (await client.db('admin').aggregate(PIPELINE, memberRead()).toArray()).flatMap(objectsOf);
  return {
    icu: Number.parseInt(queryPlanner.collation.version, 10),
    objects: objects.slice(0, LISTED_COLLATED),
    count: objects.length,
  };
}
