/** The contract for the oplog archive, which the agents write themselves. */

import { z } from 'zod';
import { oplogRange } from './oplogRanges.ts';
import { list, number, type ObjectOf, object, secretText, text } from './schema.ts';
import { storage } from './storage.ts';

/** An idle replica set uploads a segment only after this many intervals. */
export const IDLE_INTERVALS = 6;

/** Every member gets it. They agree through the storage and the oplog on which of them uploads. */
export const archiveGoal = object({
  /** The database's own directory. */
  storage,
  password: secretText,
  intervalMillis: number.min(100),
  /** No other member uploads, because Belay runs only this secondary. */
  soleUploader: z.literal(true).exactOptional(),
  /** An archive without the current history begins with its first entry, which a continuation needs. */
  continuesRestore: z.literal(true).exactOptional(),
});
export type ArchiveGoal = z.output<typeof archiveGoal>;

const WRITES = { entries: number, oplogBytes: number, storedBytes: number };
export type Writes = ObjectOf<typeof WRITES>;

/** The writes in each second, as a mean over about a day. */
const writeRate = object(WRITES);
export type WriteRate = z.output<typeof writeRate>;

/** All writes between two times of the oplog. */
const writeCount = object({ ...WRITES, since: number, until: number });
export type WriteCount = z.output<typeof writeCount>;

/** The archive of the member's replica set. */
export const archiveFacts = object({
  /** The `storageLocation` of the goal. */
  location: text,
  /** An `active` member uploads. `stopped` follows the removal of the goal and a last upload. */
  state: z.enum(['starting', 'standby', 'active', 'stopped']),
  /** Oldest first. An `active` member knows all of them, and others may know only the newest part or none. */
  ranges: list(oplogRange).exactOptional(),
  /** Redacted. A single failure is not reported. */
  error: text.exactOptional(),
  /** Why the last merges of small segments have failed. A single failure is not reported. */
  mergeError: text.exactOptional(),
  /** While the archive is behind: the share of the member's oplog that is not archived, from 0 to 1. */
  backlogShare: number.exactOptional(),
  /** The write rate, from the segments that this agent has uploaded since it started. */
  writeRate: writeRate.exactOptional(),
  /** The writes that this agent has uploaded since it started, or since it took over from another. */
  written: writeCount.exactOptional(),
});
export type ArchiveFacts = z.output<typeof archiveFacts>;

/** A list of archives, as goals and facts hold it. */
export interface ArchiveFields<Archive> {
  readonly archive?: Archive;
  readonly previousArchive?: Archive;
  readonly moreArchives?: readonly Archive[];
}

export const archivesIn = <Archive>(fields: ArchiveFields<Archive> | undefined): readonly Archive[] =>
  [fields?.archive, fields?.previousArchive, ...(fields?.moreArchives ?? [])].filter(
    (each) => each !== undefined,
  );

export function archiveFields<Archive>(archives: readonly Archive[]): ArchiveFields<Archive> {
  const [archive, previousArchive, ...moreArchives] = archives;
  return {
    ...(archive && { archive }),
    ...(previousArchive && { previousArchive }),
    ...(moreArchives.length > 0 && { moreArchives }),
  };
}
