/** Access to the running database into which collections are restored. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Db, type Document, type MongoClient, MongoServerError } from 'mongodb';
import {
  BUCKETS,
  type CollectionKind,
  kindOf,
  listedCollectionOf,
  type Stored,
  storedAs,
} from '../../../../collections/collectionKind.ts';
import { rawBatch } from '../../../../collections/liveCatalog.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import { codeOf, NAMESPACE_NOT_FOUND } from '../../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { RouterAccess } from '../../../../protocol/recovery.ts';
import { UNRELATED } from '../../../../protocol/restoreCause.ts';
import { abortable, bounded, systemClock } from '../../../../system/clock.ts';
import { dropClient, endpointOf, internalLogin, openClient, refusal } from '../../../core/database/mongo.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { COPY_ATTEMPTS, COPY_RETRY, WRITE_TIMEOUT } from '../../../jobs/limits.ts';

export const MAJORITY = { writeConcern: { w: 'majority', wtimeout: WRITE_TIMEOUT / 2 } } as const;
/** With IndexBuildAborted and CollectionUUIDMismatch: an attempt on another member dropped the temporary collection. */
const REPLACED: readonly unknown[] = [NAMESPACE_NOT_FOUND, 276, 361];

/** Runs `work` with a new connection. */
export type Live = <T>(signal: AbortSignal, work: (client: MongoClient) => Promise<T>) => Promise<T>;

/** Connects where clients do: to the router, or else to the primary. */
export function liveDatabase(
  configOf: () => MemberGoalConfig | null,
  router: RouterAccess | undefined,
): Live {
  return async (signal, work) => {
    const config = configOf();
    if (config === null) throw new RecoveryFailure('transient', 'the member has no configuration');
    if (router === undefined && config.role !== 'replicaSet')
      throw new RecoveryFailure('transient', 'no router is available');
    const [endpoint, login] = [endpointOf(config), internalLogin(config)];
    let client = router
      ? openClient({ ...endpoint, peer: router.address }, router.as)
      : openClient(endpoint, login);
    const close = (): void => dropClient(client);
    signal.addEventListener('abort', close);
    try {
      const { isWritablePrimary, primary } = await bounded(
        systemClock,
        abortable(client.db('admin').command({ hello: 1 }), signal),
      );
      if (!isWritablePrimary) {
        if (primary === undefined) throw new RecoveryFailure('transient', 'the database has no primary');
        close();
        client = openClient({ ...endpoint, peer: primary }, login);
      }
      signal.throwIfAborted();
      return await abortable(work(client), signal);
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  };
}

export function isTransient(error: unknown): boolean {
  if (error instanceof RecoveryFailure) return error.fault === 'transient';
  return (
    !(error instanceof MongoServerError) ||
    refusal(error).class === 'transient' ||
    REPLACED.includes(error.code)
  );
}

/** Repeats `work` after an election or a lost connection. */
export async function retried<T>(
  live: Live,
  signal: AbortSignal,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await live(signal, work);
    } catch (error) {
      if (!isTransient(error) || attempt === COPY_ATTEMPTS) throw error;
      await sleep(COPY_RETRY, undefined, { signal });
    }
  }
}

/** A failure that no other attempt, member or backup would avoid. */
export const permanentFailure = (message: string): RecoveryFailure =>
  new RecoveryFailure('source', message, UNRELATED);

/** A refusal by the running database fails the job permanently. */
export const creationFailure = (error: unknown, to: string): unknown =>
  error instanceof MongoServerError && !isTransient(error)
    ? permanentFailure(`cannot create ${to}: ${error.message}`)
    : error;

export interface Listed {
  readonly kind: CollectionKind;
  readonly stored: Stored;
  /** In hex; empty for a view. */
  readonly uuid: string;
  readonly options: Fields;
}

export async function find(db: Db, name: string): Promise<Listed | null> {
  const [entry] = await rawBatch(db, { listCollections: 1, filter: { name } }, { timeoutMS: WRITE_TIMEOUT });
  if (entry === undefined) return null;
  const uuid = entry.document('info').uuid('uuid');
  const listed = listedCollectionOf(entry);
  return {
    kind: kindOf(listed),
    stored: storedAs(listed),
    uuid,
    options: entry.document('options').fields(),
  };
}

/** The separate buckets of the time series collection with this name, or else the collection or the view. */
export async function findStored(client: MongoClient, namespace: string): Promise<Listed | null> {
  const [db, name] = splitNamespace(namespace);
  return (await find(client.db(db), BUCKETS + name)) ?? (await find(client.db(db), name));
}

export async function write(db: Db, command: Document): Promise<void> {
  const { writeConcernError } = await db.command({ ...command, ...MAJORITY });
  if (writeConcernError) throw new MongoServerError(writeConcernError);
}

export async function drop(db: Db, name: string): Promise<void> {
  await write(db, { drop: name }).catch((error: unknown) => {
    if (codeOf(error) !== NAMESPACE_NOT_FOUND) throw error;
  });
}
