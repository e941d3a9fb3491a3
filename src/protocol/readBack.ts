/** The storage command that reads the next part of a database's snapshots and oplog archive back. */
import { z } from 'zod';
import { list, number, type ObjectOf, object, record, text } from './schema.ts';

/** The encrypted config and keys of a database's directory, in base64, by their paths. */
export const keyFiles = record(text);
export type KeyFiles = z.output<typeof keyFiles>;

/** The control plane's copies, by the name of their directory. */
export const keyCopies = record(keyFiles);
export type KeyCopies = z.output<typeof keyCopies>;

/** The files that open a repository, and the keys of those that had to be written back. */
export const openedKeys = object({ keyFiles, written: list(text) });
export type OpenedKeys = z.output<typeof openedKeys>;

export const READ_BACK_FIELDS = {
  /** The files are read in the order of the hashes of their paths, so that a growing archive keeps no pack waiting. They begin after this hash. */
  after: text,
  /** No file is begun that would take the turn beyond this many bytes. */
  maxBytes: number,
  /** At least this share of the remaining bytes is read, whatever `maxBytes` is. */
  minShare: number,
  /** Files that are read out of turn, like those that are marked on the storage. */
  again: list(text),
  /** The segments that have these times are also read out of turn. */
  oplogTimes: list(number),
};
export type ReadBackRequest = ObjectOf<typeof READ_BACK_FIELDS>;

const fileFault = object({
  key: text,
  /** `setAside`: the check of the repository finds the snapshots that need it. `unread`: nothing is known about its content. */
  kind: z.enum(['setAside', 'damaged', 'unread']),
  message: text,
});
export type FileFault = z.output<typeof fileFault>;

export const readBackResult = object({
  /** The hash for the last file that has had its turn. */
  after: text,
  readBytes: number,
  remainingBytes: number,
  totalBytes: number,
  faults: list(fileFault),
  /** The key files that were written back. */
  restored: list(text),
  /** The key files that the password has opened. */
  keyFiles,
});
export type ReadBackResult = z.output<typeof readBackResult>;
