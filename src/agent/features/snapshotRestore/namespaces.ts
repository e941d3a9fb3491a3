/** Recovers a temporary mongod that has some namespaces as they were at the target time. */
import type { MongoClient } from 'mongodb';
import type { CollectionJob } from '../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { withRecoveredData } from './replay.ts';

export interface RecoveredNamespaces {
  readonly client: MongoClient;
  /** The collections and views that a database had at the target time, including those that were not recovered. */
  readonly namesIn: (db: string) => Promise<readonly string[]>;
}

/**
 * Runs `work` on a standalone mongod with the data of `job.source`. It has `admin`, `config` and each of the `namespaces` that
 * existed, and may have others. A namespace is `db.*`, or the literal name of a collection, a time series collection or a view.
 */
export function withNamespaces<T>(
  context: RecoveryContext,
  job: CollectionJob,
  _namespaces: readonly string[],
  work: (recovered: RecoveredNamespaces) => Promise<T>,
): Promise<T> {
  return withRecoveredData(context, job, (client) => {
    const namesIn = async (db: string): Promise<readonly string[]> => {
      const entries = await client.db(db).listCollections({}, { nameOnly: true }).toArray();
      return entries.map(({ name }) => name);
    };
    return work({ client, namesIn });
  });
}
