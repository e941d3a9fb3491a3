import { z } from 'zod';
import { list, number, text } from './schema.ts';

export const LARGEST_COLLECTIONS = 5;
/** The plan of a compaction measures this many of the largest collections. */
export const PLANNED_COLLECTIONS = 50;

/** The files of a collection and its indexes, and the part of them that `compact` can return. */
export const collectionSpace = z.object({ namespace: text, bytes: number, reusableBytes: number });
export type CollectionSpace = Readonly<z.output<typeof collectionSpace>>;

/** What takes the space on the file system of a member's volume. */
export const diskUsage = z.object({
  /** The data directory, including the collections below. */
  dataBytes: number,
  /** Data that a restore or resync has set aside. */
  keptBytes: number,
  /** The member's logs, and the temporary copies of its jobs. */
  workBytes: number,
  /** Everything else, including other members and reserved blocks. */
  otherBytes: number,
  /** The largest first, each with its indexes. Empty if the member does not answer. */
  collections: list(collectionSpace, LARGEST_COLLECTIONS),
  /** The part of `workBytes` that the logs take. */
  logBytes: number.exactOptional(),
  /** The largest preserved directories on this file system. They are a part of `otherBytes`. */
  preserved: list(z.object({ path: text, bytes: number, at: number }), LARGEST_COLLECTIONS).exactOptional(),
});
export type DiskUsage = Readonly<z.output<typeof diskUsage>>;

/** The current files of a member that a restore of some namespaces would need. */
export const collectionFiles = z.object({
  /** With their indexes, the metadata, and the databases `admin` and `config`. */
  bytes: number,
  /** The namespaces of the query that exist on the member. */
  found: list(text),
});
export type CollectionFiles = Readonly<z.output<typeof collectionFiles>>;
