/** Looks for data in the backup storage that a primary lacks. Unless it finds a sign of that, it reads only the names of files. */
import { posix } from 'node:path';
import { Long, type MongoClient, Timestamp } from 'mongodb';
import { type Chain, chainsOf } from '../../../../backup/archive/chains.ts';
import { positionOf, segmentEntries } from '../../../../backup/archive/frames.ts';
import { ArchiveKeys } from '../../../../backup/archive/keys.ts';
import {
  ARCHIVE,
  directoryOf,
  type Position,
  type Segment,
  segmentsAmong,
} from '../../../../backup/archive/layout.ts';
import { isAlteredFile } from '../../../../backup/storage/documents.ts';
import { listFiles, type StorageFiles } from '../../../../backup/storage/files.ts';
import { directoryAt } from '../../../../backup/storage/open.ts';
import { withStorageProgress } from '../../../../backup/stored/run.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { operationOf, operationsOf } from '../../../../collections/oplog/operation.ts';
import { timeOf, timestampAt } from '../../../../collections/oplog/timestamp.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { oplogOf } from '../../../../driver/oplog.ts';
import type { ArchiveGoal } from '../../../../protocol/archive.ts';
import { databaseOf, parseDirectory } from '../../../../protocol/backupDirectory.ts';
import type { LaterWrites } from '../../../../protocol/comparison.ts';
import { isLaterHistory } from '../../../../protocol/dataDirectory.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { appendNote } from '../archive/notes.ts';
import { findPosition, hasEntry, position, positionRead } from '../archive/source.ts';

interface Comparison {
  readonly goal: ArchiveGoal;
  readonly config: { readonly replicaSet: string; readonly role: string };
  readonly primary: MongoClient;
  readonly term: number;
  readonly signal: AbortSignal;
}

export async function findDifferences(comparison: Comparison): Promise<LaterWrites> {
  const { goal, signal } = comparison;
  const [parent, name] = [directoryAt(goal.storage, '..'), posix.basename(storageLocation(goal.storage))];
  const lostWrites = await withStorageProgress(goal.storage, signal, (files) =>
    findLostWrites(comparison, files),
  );
  const laterDirectories = await withStorageProgress(parent, signal, (files) =>
    findLaterDirectories(comparison, files, name),
  );
  return { ...(lostWrites && { lostWrites }), ...(laterDirectories.length > 0 && { laterDirectories }) };
}

export async function compareWithStorage(comparison: Comparison): Promise<LaterWrites> {
  const differences = await findDifferences(comparison);
  // A deposed primary lacks the writes of its successor, but it cannot commit a write either.
  if (Object.keys(differences).length > 0 && !(await appendNote(comparison.primary)))
    throw new Error('the primary cannot commit a write');
  return differences;
}

/** The oplog reaches back to this position, and does not have its entry. The archive has no entry that can be rolled back. */
async function lacksEntry(primary: MongoClient, entry: Position): Promise<boolean> {
  if (await hasEntry(primary, entry)) return false;
  const oldest = await findPosition(primary);
  return oldest !== null && oldest.ts <= entry.ts;
}

/** Checks every chain, because the archiver begins a new one as soon as it finds that the member lacks the last entry. */
async function findLostWrites(
  comparison: Comparison,
  files: StorageFiles,
): Promise<LaterWrites['lostWrites']> {
  const { config, term } = comparison;
  const chains = chainsOf(segmentsAmong(await listFiles(files, directoryOf(config.replicaSet))));
  for (const [index, chain] of [...chains.entries()].reverse()) {
    const lastTerm = Number(chain.at(-1)?.end.term);
    const isReplacedByRestore = isLaterHistory(lastTerm, term);
    const lastWrite = isReplacedByRestore ? null : await lastLostWrite(comparison, files, chain);
    if (lastWrite === null) continue;
    const next = chains[index + 1]?.[0];
    return {
      term: lastTerm,
      lastAt: timeOf(lastWrite.ts),
      ...(next && { replacedAt: timeOf(next.start.ts) }),
    };
  }
  return undefined;
}

/** The chain's last write, if the primary lacks it. An older copy of an idle database lacks only no-op entries. */
async function lastLostWrite(
  comparison: Comparison,
  files: StorageFiles,
  chain: Chain,
): Promise<Position | null> {
  const { goal, config, primary } = comparison;
  const keys = new ArchiveKeys(config.replicaSet, goal.password);
  const lastWriteIn = async (segment: Segment): Promise<Position | undefined> => {
    let last: Position | undefined;
    for await (const entry of segmentEntries(files, keys, segment, { ...segment.start }))
      if (changesData(entry, config)) last = positionOf(entry);
    return last;
  };
  for (const segment of chain.toReversed()) {
    if (!(await lacksEntry(primary, segment.end))) return null;
    const lastWrite = await lastWriteIn(segment).catch((error: unknown) => {
      // A damaged segment may have writes. A missing one has been merged, and the next attempt reads the result.
      if (isAlteredFile(error)) return segment.end;
      throw error;
    });
    if (lastWrite !== undefined) return (await lacksEntry(primary, lastWrite)) ? lastWrite : null;
  }
  return null;
}

/** Leaves out what an idle server writes by itself, such as sessions and signing keys. */
const changesData = (entry: RawDocument, { role }: Comparison['config']): boolean =>
  operationsOf(entry)
    .map(operationOf)
    .some(({ op, db, collection }) => {
      if (op === 'n' || (db === 'config' && role !== 'configServer')) return false;
      return db !== 'admin' || !/^(system\.keys$|pbm)/.test(collection);
    });

/** The directories in which a recovery has continued a database of this name, while these members were down. */
async function findLaterDirectories(
  { goal, primary }: Comparison,
  parent: StorageFiles,
  own: string,
): Promise<readonly string[]> {
  const entries = await Array.fromAsync(parent.list('', { shallow: true }));
  const names = entries.flatMap(({ key }) => (key.endsWith('/') ? key.slice(0, -1) : []));
  const found: string[] = [];
  for (const name of names.filter((each) => databaseOf(each) === databaseOf(own))) {
    const { kind, since } = parseDirectory(name);
    if (kind !== 'continued' || since <= parseDirectory(own).since) continue;
    if ((await wasDown(primary, since, goal.intervalMillis)) && (await hasArchive(parent, name)))
      found.push(name);
  }
  return found;
}

/**
 * Whether the oplog shows that the replica set had no primary at this time. A database that was recovered beside a running one
 * is a copy, such as a trial of the recovery. The archiver writes an entry at every interval.
 */
async function wasDown(primary: MongoClient, time: Millis, interval: Millis): Promise<boolean> {
  const moment = new Timestamp(timestampAt(time));
  const oldest = await findPosition(primary);
  if (oldest === null || timeOf(oldest.ts) >= time) return false;
  const next = await oplogOf(primary).findOne({ ts: { $gte: moment } }, positionRead());
  if (next === null) return true;
  const shortlyBefore = { $gte: new Timestamp(timestampAt(time - MINUTE - interval)), $lt: moment };
  const sameTerm = { ts: shortlyBefore, t: Long.fromBigInt(position(next).term) };
  return (await oplogOf(primary).findOne(sameTerm, positionRead())) === null;
}

/** Deleted backups leave empty directories on a filesystem. */
async function hasArchive(parent: StorageFiles, name: string): Promise<boolean> {
  for await (const { size } of parent.list(`${name}/${ARCHIVE}`)) if (size > 0) return true;
  return false;
}
