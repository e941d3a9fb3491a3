/**
 * Classifies the entries of `listCollections`, and says how to reach their stored documents.
 *
 * A time series collection stores its measurements in buckets. Until MongoDB 8.3 it is a view of the collection
 * `system.buckets.NAME`. From 9.0 it is one collection, called viewless, and a command reaches its buckets with `rawData`.
 */
import { type Fields, RawDocument } from './rawDocument.ts';

export const BUCKETS = 'system.buckets.';
export const isBuckets = (collection: string): boolean => collection.startsWith(BUCKETS);
/** The name by which clients know a collection, which differs for separate buckets. */
export const publicName = (collection: string): string => collection.replace(/^system\.buckets\./, '');
export const publicNamespace = (namespace: string): string =>
  namespace.replace(/^([^.]*)\.system\.buckets\./, '$1.');

export interface ListedCollection {
  readonly name: string;
  readonly type?: string;
  /** Absent with `nameOnly`. Only a view has no UUID. */
  readonly info?: { readonly uuid?: unknown };
}

/**
 * `timeseries` is the name that clients use, in either layout. `buckets` is `system.buckets.NAME`, and `system` is any other
 * collection of the server. A feature must handle or report an `unknown` type, which a later release may add.
 */
export type CollectionKind = 'collection' | 'timeseries' | 'buckets' | 'view' | 'system' | 'unknown';

export function kindOf({ name, type }: ListedCollection): CollectionKind {
  if (type === 'view') return 'view';
  if (isBuckets(name)) return 'buckets';
  if (name.startsWith('system.')) return 'system';
  return type === 'collection' || type === 'timeseries' ? type : 'unknown';
}

export const listedCollectionOf = (entry: RawDocument): ListedCollection => ({
  name: entry.text('name'),
  type: entry.text('type'),
  info: { uuid: entry.document('info').uuid('uuid') },
});

/** Needs a listing without `nameOnly`. */
export const isViewless = (listed: ListedCollection): boolean =>
  kindOf(listed) === 'timeseries' && Boolean(listed.info?.uuid);

/** Whether the entry holds an application's documents itself. Needs a listing without `nameOnly`. */
export const storesDocuments = (listed: ListedCollection): boolean =>
  isViewless(listed) || ['collection', 'buckets', 'unknown'].includes(kindOf(listed));

/** The names by which clients know an application's collections, without the views. A shard may list only the buckets. */
export function collectionNames(listing: readonly ListedCollection[]): readonly string[] {
  const names = listing.filter((listed) => kindOf(listed) !== 'view').map(({ name }) => publicName(name));
  return [...new Set(names)].filter((name) => !name.startsWith('system.'));
}

/** Where the documents are stored. For a time series collection, those are its buckets. */
export interface Stored {
  readonly name: string;
  /** Add these fields to each command on `name`, or to the driver's options. */
  readonly access: { readonly rawData?: true };
}

export const bucketsOf = (name: string, withRawData: boolean): Stored =>
  withRawData ? { name, access: { rawData: true } } : { name: BUCKETS + name, access: {} };

/** Needs a listing without `nameOnly`. */
export const storedAs = (listed: ListedCollection): Stored =>
  kindOf(listed) === 'timeseries'
    ? bucketsOf(listed.name, isViewless(listed))
    : { name: listed.name, access: {} };

/** The server refuses `bypassDocumentValidation` on such a collection, and no `collMod` suspends its validator. From MongoDB 9.0. */
export function hasConstraint(options: Fields | RawDocument): boolean {
  const [level, isPrepared] = ['validationLevel', 'prepareConstraintValidationLevel'].map((name) => {
    if (!(options instanceof RawDocument)) return options.get(name);
    const field = options.rawField(name);
    return field && RawDocument.decode(field);
  });
  return level === 'constraint' || isPrepared === true;
}

/**
 * MongoDB 9.0 marks a new time series collection with `fixedBucketing`, and its queries then rely on the alignment of the buckets,
 * which copied ones may lack. Returns the options with which to create it again, or null if `created` suits the `wanted` options.
 */
export function optionsForCopiedBuckets(wanted: Fields, created: Fields): Fields | null {
  const [asked, got] = [wanted, created].map((options) => options.get('timeseries') as Fields | undefined);
  if (got?.get('fixedBucketing') !== true || asked?.has('fixedBucketing')) return null;
  return new Map(wanted).set('timeseries', new Map(asked).set('fixedBucketing', false));
}
