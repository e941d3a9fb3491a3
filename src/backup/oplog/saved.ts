/** The files of a replica set's saved oplog, in a form that does not depend on the method that saved them. */
import type { Secret } from '../../base/secret.ts';
import type { Bytes } from '../../base/units.ts';
import type { RawDocument } from '../rawDocument.ts';
import type { Cursor } from './cursor.ts';

export interface SavedOplog {
  readonly replicaSet: string;
  /** The oplog is in the archive. Only reading it needs the password. */
  readonly continuous?: boolean | undefined;
  readonly password?: Secret<string>;
  /** The keys of segments that are left out. */
  readonly damaged?: readonly string[];
}

export interface SavedFile {
  readonly key: string;
  /** It has all entries after this timestamp, up to `end`. */
  readonly start: bigint;
  readonly end: bigint;
  readonly size: Bytes;
  /** Names its compression. */
  readonly suffix: string;
  /** Yields the entries after the cursor, and advances it. */
  readonly entries: (cursor: Cursor) => AsyncIterable<RawDocument>;
}
