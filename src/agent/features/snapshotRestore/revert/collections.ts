/** The collections that a revert can write to. */
import type { MongoClient } from 'mongodb';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { findStored, type Listed, permanentFailure } from '../collections/live.ts';

/** What the collection is, if a transaction cannot write its documents. */
export function unrevertibleKind({ kind, options }: Listed): string | null {
  if (kind === 'timeseries' || kind === 'buckets') return 'a time series collection';
  if (kind === 'view') return 'a view';
  if (options.get('capped')) return 'a capped collection';
  if (options.has('encryptedFields')) return 'a collection with Queryable Encryption';
  return kind === 'collection' ? null : 'no ordinary collection';
}

export async function requireRevertible(client: MongoClient, namespace: string): Promise<Listed> {
  const name = publicNamespace(namespace);
  const listed = await findStored(client, name);
  if (listed === null)
    throw permanentFailure(`${name} no longer exists; restore it first, or select only other collections`);
  const kind = unrevertibleKind(listed);
  if (kind === null) return listed;
  throw permanentFailure(
    `${name} is ${kind}, whose writes cannot be taken back; restore it with --as or --replace, or select only other collections`,
  );
}
