/**
 * Chooses between a local copy and rounds with a spool for a snapshot without reflinks, so that few blocks are uploaded twice.
 * These functions are pure. README.md in this folder defines the terms, and has a worked example.
 */
import { z } from 'zod';
import { type Bytes, GIB, MIB } from '../../../../base/units.ts';
import { spoolRoom } from '../../../../protocol/snapshot.ts';
import type { Space } from '../../../core/host/space.ts';

/** The share of the data by which the files may grow while a copy exists. */
const GROWTH = 0.1;
/** A copy leaves this share of the volume free, below which other programs raise alerts or evict pods. */
const FREE_SHARE = 0.1;
/** A member with at most this much data gets a local copy even if it hardly changes, because the copy then costs little. */
const LITTLE_DATA: Bytes = 4 * GIB;
/** If the hold finds less than this share changed, uploading that twice is cheaper than copying everything. */
const QUIET_SHARE = 0.05;
/** A file is rewritten if the hold finds this share of it changed. Leaving it out of the round adds at most the rest to the hold. */
const REWRITTEN_SHARE = 0.8;
const LARGE_FILE: Bytes = 64 * MIB;
/** The most files that a round leaves out. They are limited, because each is an argument on restic's command line. */
const MAX_REWRITTEN = 100;
/** A round that leaves files out cannot measure whether they are still rewritten. After this many snapshots, a round includes them again. */
const MAX_USES = 4;

/** How the files changed between the first pass and the hold, when that was last measured on this member. */
export const lastHold = z.object({
  changedShare: z.number(),
  rewritten: z.array(z.string()).readonly(),
  /** The number of snapshots that have left out the `rewritten` files since this measurement. */
  uses: z.number(),
});
export type LastHold = z.output<typeof lastHold>;

export interface ChangedFile {
  readonly name: string;
  readonly size: Bytes;
  readonly changedBytes: Bytes;
}

/** Summarizes how much the hold has found changed. `files` may omit unchanged files. The journal does not count, because no first pass reads it. */
export function measureHold(files: readonly ChangedFile[], dataBytes: Bytes): LastHold {
  const tables = files.filter(({ name }) => !name.startsWith('journal/'));
  return {
    changedShare: tables.reduce((sum, { changedBytes }) => sum + changedBytes, 0) / Math.max(1, dataBytes),
    rewritten: tables
      .filter(({ size, changedBytes }) => size >= LARGE_FILE && changedBytes >= REWRITTEN_SHARE * size)
      .toSorted((a, b) => b.size - a.size)
      .slice(0, MAX_REWRITTEN)
      .map(({ name }) => name),
    uses: 0,
  };
}

/** Whether the snapshot makes a local copy, instead of rounds and a spool. */
export function usesLocalCopy(dataBytes: Bytes, space: Space | null, last: LastHold | null): boolean {
  if (space === null) return false;
  const room = Math.min(spoolRoom(space, 0), space.freeBytes - FREE_SHARE * space.totalBytes);
  const isQuiet = dataBytes > LITTLE_DATA && last !== null && last.changedShare < QUIET_SHARE;
  return (1 + GROWTH) * dataBytes <= room && !isQuiet;
}

/** The files that the rounds leave out, because the spool would store them again. */
export const filesLeftToSpool = (last: LastHold | null): readonly string[] =>
  last !== null && last.uses < MAX_USES ? last.rewritten : [];
