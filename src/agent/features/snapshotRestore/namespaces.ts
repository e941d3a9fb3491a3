/**
 * Recovers a temporary mongod that has some namespaces as they were at the target time. It tries their own files, then those and
 * the oplog's file, and then the whole snapshot.
 */
import type { MongoClient } from 'mongodb';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { WantedNamespaces } from '../../../backup/replay/neededData.ts';
import { Redactor } from '../../../base/redact.ts';
import { publicNamespace } from '../../../collections/collectionKind.ts';
import { namesIn } from '../../../collections/liveCatalog.ts';
import { partialSnapshotProblem } from '../../../model/kinds/snapshotRules.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { checkpointOf } from './checkpoint.ts';
import { findHistory } from './oplogHistory.ts';
import { type Selector, type Work, withSelectedFiles } from './partial/recover.ts';
import { type Target, withRecoveredFiles } from './replay.ts';
import { type Contents, inspect, NeedsMoreFiles } from './snapshotFiles.ts';

export interface RecoveredNamespaces {
  readonly client: MongoClient;
  /** The last oplog entry before the target. */
  readonly last: Cursor;
  /** The collections and views that a database had at the target time, including those that were not recovered. */
  readonly namesIn: (db: string) => Promise<readonly string[]>;
}

function reportFallback(
  context: RecoveryContext,
  { source }: Target,
  files: string,
  { message }: Error,
): void {
  const reason = new Redactor().add(source).message(message);
  context.downloaded?.({ fallbacks: [`fell back to ${files} of ${source.replicaSet}, because ${reason}`] });
}

/** Recovers the selected namespaces from their own files. Throws `NeedsMoreFiles` if only the whole snapshot would do. */
export async function withPartOfFiles<T>(
  context: RecoveryContext,
  target: Target,
  contents: Contents,
  select: Selector,
  work: Work<T>,
): Promise<T> {
  const checkpoint = checkpointOf(contents);
  try {
    const history = await findHistory(context, target.source, async () => checkpoint.timestamp);
    return await withSelectedFiles(context, { target, contents, checkpoint, history }, select, work);
  } catch (error) {
    if (!(error instanceof NeedsMoreFiles && error.needs === 'oplogFile')) throw error;
    reportFallback(context, target, "the oplog's file", error);
  }
  return withSelectedFiles(context, { target, contents, checkpoint, history: null }, select, work);
}

/**
 * Runs `work` on a standalone mongod with the data of `target.source`. It has `admin`, `config` and each of the `namespaces` that
 * existed, and may have others. A namespace is `db.*`, or the literal name of a collection, a time series collection or a view.
 * `check` gets the collections at the target before any is downloaded, unless the whole snapshot is needed from the start.
 */
export async function withNamespaces<T>(
  context: RecoveryContext,
  target: Target,
  namespaces: readonly string[],
  work: (recovered: RecoveredNamespaces) => Promise<T>,
  check?: (namespaces: readonly string[]) => Promise<void>,
): Promise<T> {
  const run: Work<T> = (client, leftOut, last) => {
    const allNamesIn = async (db: string): Promise<readonly string[]> => [
      ...new Set([...(await namesIn(client.db(db))), ...leftOut(db)]),
    ];
    return work({ client, last, namesIn: allNamesIn });
  };
  const select: Selector = async ({ changes }) => {
    await check?.([...changes.names.values()].map(publicNamespace));
    return new WantedNamespaces(namespaces);
  };
  const contents = await inspect(context, target.source, target.skipChecks);
  try {
    const problem = partialSnapshotProblem(context.version, context.options);
    if (problem !== null) throw new NeedsMoreFiles(problem);
    return await withPartOfFiles(context, target, contents, select, run);
  } catch (error) {
    if (!(error instanceof NeedsMoreFiles)) throw error;
    reportFallback(context, target, 'the whole snapshot', error);
  }
  return withRecoveredFiles(context, target, contents, null, (client, { last }) => {
    context.downloaded?.({ bytes: contents.size });
    return run(client, () => [], last);
  });
}
