/** Finds out which collections a snapshot has, and what the oplog does to them until the target. It downloads no collection. */
import { readdir, rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { type MongoClient, Timestamp } from 'mongodb';
import type { Cursor } from '../../../../backup/oplog/cursor.ts';
import { isKeyDatabase, METADATA_FILES } from '../../../../backup/replay/neededData.ts';
import type { Millis } from '../../../../base/units.ts';
import { readEntries } from '../../../../collections/oplog/live.ts';
import type { RawDocument } from '../../../../collections/rawDocument.ts';
import { oplogEdge } from '../../../../driver/oplog.ts';
import { measuring, type RecoveryContext } from '../../../jobs/context.ts';
import { dataPathOf, withMongod } from '../../../jobs/scratchMongod.ts';
import { withSpace } from '../../../jobs/space.ts';
import type { Checkpoint } from '../checkpoint.ts';
import type { History } from '../oplogHistory.ts';
import { entriesFromCheckpoint, entriesUntilTarget, type Target } from '../replay.ts';
import { blameMissingFiles } from '../skipOplogFile.ts';
import { type Contents, missingBytes, NeedsMoreFiles, restoreFiles } from '../snapshotFiles.ts';
import { type CatalogEntry, catalogIn, LOGS_CATALOG, linesOfLog } from './catalog.ts';
import { CatalogHistory } from './catalogHistory.ts';

export interface Snapshot {
  readonly target: Target;
  readonly contents: Contents;
  readonly checkpoint: Checkpoint;
  /** Null if the oplog's file is used in place of the saved oplog. */
  readonly history: History | null;
}

export interface Survey {
  readonly catalog: readonly CatalogEntry[];
  readonly changes: CatalogHistory;
  /** The collections that entries in the oplog's file create. No filter can leave those entries out. */
  readonly createdInFile: readonly string[];
  /** How long it took to read the saved oplog until the target. */
  readonly readMillis: Millis;
}

/** The files that are needed besides the collections. The journal has only writes to `local`, so only the oplog's file needs it. */
export function baseFiles({ contents, checkpoint, history }: Snapshot): readonly string[] {
  const names = [...contents.files.keys()];
  const metadata = names.filter((name) => METADATA_FILES.includes(name) || isKeyDatabase(name));
  if (history !== null) return metadata;
  return [...metadata, checkpoint.oplogFile, ...names.filter((name) => name.startsWith('journal/'))];
}

/** Deletes what an earlier mongod has added. Restoring the kept files again downloads only the parts that it has changed. */
export async function keepOnly(context: RecoveryContext, files: readonly string[]): Promise<void> {
  const root = dataPathOf(context);
  const kept = new Set(files);
  const found = await readdir(root, { recursive: true, withFileTypes: true }).catch(() => []);
  const paths = found.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  for (const path of paths) if (!kept.has(relative(root, path))) await rm(path);
}

async function follow(
  context: RecoveryContext,
  changes: CatalogHistory,
  entries: AsyncIterable<RawDocument> | Iterable<RawDocument>,
): Promise<void> {
  let count = 0;
  const read = async (): Promise<void> => {
    for await (const entry of entries) {
      context.signal.throwIfAborted();
      changes.add(entry);
      count++;
    }
  };
  await measuring(context, () => count, read());
}

/** Follows the entries in the oplog's file, and returns the last one. */
async function followFile(
  context: RecoveryContext,
  changes: CatalogHistory,
  client: MongoClient,
  checkpoint: bigint,
): Promise<Cursor> {
  const top = await oplogEdge(client, 'newest');
  if (top === null) throw new NeedsMoreFiles("the oplog's file is empty");
  await follow(context, changes, readEntries(client, { ts: { $gte: new Timestamp(checkpoint) } }));
  return { ts: top.ts.toBigInt(), term: BigInt(top.t) };
}

/**
 * Reads the catalog from the snapshot's own metadata files, and follows it to the target. A list that was made during the
 * snapshot would describe its last write, whereas the files are those of its checkpoint.
 */
export async function survey(context: RecoveryContext, snapshot: Snapshot): Promise<Survey> {
  const { target, contents, checkpoint, history } = snapshot;
  const files = baseFiles(snapshot);
  const readCatalog = async (client: MongoClient) => {
    const catalog = await catalogIn(linesOfLog(context));
    const changes = new CatalogHistory(catalog, checkpoint.timestamp);
    if (history !== null) return { catalog, changes, later: entriesFromCheckpoint(context, target, history) };
    const last = await followFile(context, changes, client, checkpoint.timestamp);
    return { catalog, changes, later: entriesUntilTarget(context, target, last) };
  };
  context.beforeDownload?.(contents.oplogSize);
  await keepOnly(context, files);
  const space = { filesBytes: await missingBytes(context, contents, files), replayBytes: 0 };
  const { catalog, changes, later } = await withSpace(context.directory, space, async () => {
    await restoreFiles(context, target.source, contents, files);
    context.progress('files', 0, 0, "reading the snapshot's catalog");
    return withMongod(context, LOGS_CATALOG, readCatalog);
  }).catch((error: unknown) => Promise.reject(blameMissingFiles(error)));
  const inSnapshot = new Set(catalog.map(({ uuid }) => uuid));
  const createdInFile = [...changes.names.keys()].filter((uuid) => !inSnapshot.has(uuid));
  const startedAt = performance.now();
  await follow(context, changes, later);
  return { catalog, changes, createdInFile, readMillis: Math.round(performance.now() - startedAt) };
}
