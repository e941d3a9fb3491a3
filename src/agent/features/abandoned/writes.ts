/** Saves the oplog entries that a forced reconfiguration has given up, and finds the applications' committed writes among them. */

import { createWriteStream } from 'node:fs';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { commitsEarlierEntries, isUncommitted, outcomeOf } from '../../../collections/oplog/prepared.ts';
import { timeOf } from '../../../collections/oplog/timestamp.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import { MAX_ROLLBACK_NAMESPACES, type PreservedFiles } from '../../../protocol/integrity.ts';
import { makeFolder, PRIVATE, syncFolder } from '../../../system/files.ts';
import { REMOVED_OPLOG } from '../integrity/rollbackFiles.ts';
import { type Changes, type Write, writesIn } from './changes.ts';

export type Summary = Required<Pick<PreservedFiles, 'operations' | 'namespaces' | 'period'>>;

/** The files have the layout of a rollback's: this one is in a directory for each namespace. */
export const DOCUMENTS_FILE = 'abandoned.bson';
/** BSON too, but `*.bson` must not match it, or a user would load the ids as documents. */
export const DELETED_FILE = 'deleted.ids';
export const CATALOG_FILE = 'collections.json';

export async function saveFile(
  file: string,
  parts: Iterable<Buffer | string> | AsyncIterable<Buffer>,
): Promise<void> {
  makeFolder(dirname(file));
  await pipeline(parts, createWriteStream(file, { mode: PRIVATE, flush: true }));
  syncFolder(dirname(file));
}

export interface AbandonedOplog {
  readonly entries: AsyncIterable<RawDocument>;
  /** The entries from before the fork of the transaction whose last such entry has this timestamp, oldest first. */
  readonly sharedPart: (ts: bigint) => Promise<readonly RawDocument[]>;
}

interface OpenTransaction {
  readonly writes: readonly Write[];
  /** The timestamp of its last entry before the fork; 0 if it has none. */
  readonly shared: bigint;
  readonly last: RawDocument;
}

/** Saves the entries and the renames and drops, and adds the committed writes to `changes`. Null if no entry has a write. */
export async function saveEntries(
  directory: string,
  { entries, sharedPart }: AbandonedOplog,
  changes: Changes,
): Promise<Summary | null> {
  const open = new Map<bigint, OpenTransaction>();
  let [operations, from, to] = [0, Number.POSITIVE_INFINITY, 0];
  const count = (writes: readonly Write[], entry: RawDocument): void => {
    if (writes.length === 0) return;
    const time = Number(entry.uint64('wall')) || timeOf(entry.uint64('ts'));
    [operations, from, to] = [operations + writes.length, Math.min(from, time), Math.max(to, time)];
  };
  async function* saved(): AsyncGenerator<Buffer> {
    for await (const entry of entries) {
      if (entry.text('op') === 'n') continue;
      const [isOpen, isAbort] = [isUncommitted(entry), outcomeOf(entry)?.committed === null];
      const isLinked = isOpen || isAbort || commitsEarlierEntries(entry);
      const previous = isLinked ? entry.document('prevOpTime').uint64('ts') : 0n;
      const { writes: earlier = [], shared = previous } = open.get(previous) ?? {};
      open.delete(previous);
      const writes = [...earlier, ...writesIn(entry)];
      if (isOpen) open.set(entry.uint64('ts'), { writes, shared, last: entry });
      else if (!isAbort) {
        const start = shared === 0n ? [] : await sharedPart(shared);
        const committed = [...start.flatMap(writesIn), ...writes];
        for (const write of committed) changes.add(write);
        count(committed, entry);
        yield* start.map(({ bytes }) => bytes);
      }
      yield entry.bytes;
    }
  }
  await saveFile(join(directory, REMOVED_OPLOG, DOCUMENTS_FILE), saved());
  // The coordinator may have committed a prepared transaction, and only its entries have its writes.
  const prepared = [...open.values()].filter(({ last }) => last.document('o').has('prepare'));
  for (const { writes, last } of prepared) count(writes, last);
  if (operations === 0) return null;
  const lines = changes.catalog.map((change) => `${JSON.stringify(change)}\n`);
  if (lines.length > 0) await saveFile(join(directory, CATALOG_FILE), lines);
  const undecided = prepared.flatMap(({ writes }) => writes.map(({ namespace }) => namespace));
  const namespaces = [...new Set([...changes.namespaces, ...undecided])].sort();
  return { operations, namespaces: namespaces.slice(0, MAX_ROLLBACK_NAMESPACES), period: { from, to } };
}
