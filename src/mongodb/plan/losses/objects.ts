/** The parts of objects that decide a loss. The store and the API both have them. */
import type { MongoDBSpec } from '../../../model/kinds/mongodb.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { problemInfo } from '../../../model/kinds/problemTable.ts';
import { awaitsClone } from '../core/activity/restore.ts';
import type { State } from '../core/types.ts';
import type { BackupStatus } from '../protection/backup/types.ts';

interface Metadata {
  readonly namespace: string;
  readonly name: string;
  readonly uid?: string | undefined;
  readonly deletionTimestamp?: string | null | undefined;
  readonly finalizers?: readonly string[] | undefined;
}

export interface Database {
  readonly metadata: Metadata;
  readonly spec: MongoDBSpec;
  readonly status?: Partial<MongoDBStatus> | null | undefined;
}

export interface ListedBackup {
  readonly metadata: Metadata;
  readonly spec: { readonly mongodbResourceRef: { readonly name: string } };
  readonly status?: Partial<BackupStatus> | null | undefined;
}

/** False until a new database has started, and while it awaits the data that it begins with. */
export const mayHaveWrites = ({ status }: Database, state: State): boolean =>
  status?.phase === 'Ready' ||
  Boolean(status?.backup?.restorable.length) ||
  (!awaitsClone(state) && !state.searchesOwnData && state.replicaSets.some(({ stage }) => stage === 'ready'));

/** Why the status says that the latest writes are not restorable. */
export function archiveFailureOf({ status }: Database): string | undefined {
  return status?.problems?.find(({ code }) => problemInfo(code)?.alert === 'ArchiveBehind')?.message;
}
