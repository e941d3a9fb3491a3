/**
 * Recovers a temporary mongod that has some namespaces as they were at the target time. It tries their own files, then those and
 * the oplog's file, and then the whole snapshot.
 */
import type { MongoClient } from 'mongodb';
import { WantedNamespaces } from '../../../backup/replay/neededData.ts';
import { Redactor } from '../../../base/redact.ts';
import { namesIn } from '../../../collections/liveCatalog.ts';
import { partialSnapshotProblem } from '../../../model/kinds/snapshotRules.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { readCheckpoint } from './checkpoint.ts';
import { findHistory } from './oplogHistory.ts';
import { type CatalogCheck, withSelectedFiles } from './partial/recover.ts';
import { type Target, withRecoveredFiles } from './replay.ts';
import { inspect, NeedsMoreFiles } from './snapshotFiles.ts';

export interface RecoveredNamespaces {
  readonly client: MongoClient;
  /** The collections and views that a database had at the target time, including those that were not recovered. */
  readonly namesIn: (db: string) => Promise<readonly string[]>;
}

/**
 * Runs `work` on a standalone mongod with the data of `target.source`. It has `admin`, `config` and each of the `namespaces` that
 * existed, and may have others. A namespace is `db.*`, or the literal name of a collection, a time series collection or a view.
 * `check` is not called if the whole snapshot is needed from the start.
 */
export async function withNamespaces<T>(
  context: RecoveryContext,
  target: Target,
  namespaces: readonly string[],
  work: (recovered: RecoveredNamespaces) => Promise<T>,
  check?: CatalogCheck,
): Promise<T> {
  const { source } = target;
  const run = (client: MongoClient, leftOut?: (db: string) => readonly string[]): Promise<T> => {
    const allNamesIn = async (db: string): Promise<readonly string[]> => [
      ...new Set([...(await namesIn(client.db(db))), ...(leftOut?.(db) ?? [])]),
    ];
    return work({ client, namesIn: allNamesIn });
  };
  const reportFallback = (files: string, { message }: NeedsMoreFiles): void => {
    const reason = new Redactor().add(source).message(message);
    context.downloaded?.({ fallbacks: [`fell back to ${files} of ${source.replicaSet}, because ${reason}`] });
  };
  const contents = await inspect(context, source);
  try {
    const problem = partialSnapshotProblem(context.version, context.options);
    if (problem !== null) throw new NeedsMoreFiles(problem);
    const wanted = new WantedNamespaces(namespaces);
    const checkpoint = await readCheckpoint(context, source, contents);
    try {
      const history = await findHistory(context, source, async () => checkpoint.timestamp);
      return await withSelectedFiles(context, { target, contents, checkpoint, history }, wanted, run, check);
    } catch (error) {
      if (!(error instanceof NeedsMoreFiles && error.needs === 'oplogFile')) throw error;
      reportFallback("the oplog's file", error);
    }
    return await withSelectedFiles(
      context,
      { target, contents, checkpoint, history: null },
      wanted,
      run,
      check,
    );
  } catch (error) {
    if (!(error instanceof NeedsMoreFiles)) throw error;
    reportFallback('the whole snapshot', error);
  }
  return withRecoveredFiles(context, target, contents, null, (client) => {
    context.downloaded?.({ bytes: contents.size });
    return run(client);
  });
}
