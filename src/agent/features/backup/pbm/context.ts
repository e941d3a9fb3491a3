/** What a PBM job works with, and the waits that all jobs share. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { requireMarker } from '../../../../backup/storage/marker.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { asBelayError, type BelayError } from '../../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { PbmJob } from '../../../../protocol/pbm/contract.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { retry } from '../../../../system/retry.ts';
import type { Cluster } from '../cluster.ts';
import type { Session } from '../method.ts';
import type { JournalEntry, QueuedJob } from '../queue/queue.ts';
import type { PbmCollections } from './collections.ts';
import type { PbmProcess } from './process.ts';

const POLL: Millis = 250;
/** Long enough for the lock of a dead pbm-agent to become stale. */
const READY_TIMEOUT: Millis = MINUTE;
/** How long PBM may leave a command without a lock or a result. */
export const PICKUP_TIMEOUT: Millis = 45 * SECOND;
/** How long a heartbeat must stay stale. All of them look stale just after an outage of the database. */
export const STALE_TIMEOUT: Millis = 10 * SECOND;
export const UNREADABLE_TIMEOUT: Millis = 5 * MINUTE;
/** pbm's error when it finds a lock. */
const BUSY = 'another operation in progress';
const BUSY_ATTEMPTS = 40;

/** The steps of a job that are in the journal. `sentAfter` is the id of the last command in PBM's queue before the job's own. */
export interface PbmEntry extends JournalEntry {
  /** PBM's id of the backup or restore operation. */
  readonly opid?: string;
  /** The restore uses a corrected copy of the oplog, up to its point in time. */
  readonly corrected?: boolean;
  /** The restore uses a copy of the backup's own oplog files, joined into one. */
  readonly joined?: boolean;
  /** PBM leaves the users and roles in its staging collections. */
  readonly stagesAccounts?: boolean;
  /** The staged users and roles are in place. */
  readonly accountsAdmitted?: boolean;
  /** The writes that are too large for PBM have been applied. */
  readonly deferredApplied?: boolean;
  /** The restored documents have passed their check, and the repairs that follow may delete some. */
  readonly documentsChecked?: boolean;
}

export interface JobContext extends QueuedJob {
  entry(): PbmEntry;
  save(change: Partial<PbmEntry>): void;
  readonly cluster: Cluster;
  readonly collections: PbmCollections;
  readonly access: PbmAccess;
  readonly process: PbmProcess;
  readonly member: { readonly config: () => MemberGoalConfig | null };
}

/** A wait without a limit is bounded by PBM's heartbeat. */
export type Polled<T> = { readonly value: T } | { readonly waiting: string; readonly limit?: Millis };

/** Polls until there is a value. Throws the reason of a wait once the same limit has applied for its whole duration. */
export async function poll<T>(
  context: JobContext,
  check: () => Promise<Polled<T>>,
  errorLimit: Millis = UNREADABLE_TIMEOUT,
): Promise<T> {
  let limit: Millis | undefined;
  let since = performance.now();
  for (;;) {
    const result = await check().catch((error: unknown) => ({
      waiting: `cannot read PBM's state: ${asBelayError(error).message}`,
      limit: errorLimit,
    }));
    context.signal.throwIfAborted();
    if ('value' in result) return result.value;
    if (result.limit !== limit) [limit, since] = [result.limit, performance.now()];
    if (limit !== undefined && performance.now() - since > limit) throw new Error(result.waiting);
    context.progress(result.waiting);
    await sleep(POLL, undefined, { signal: context.signal });
  }
}

/** Repeats `work` for a minute after an error of the storage or the database. */
export function retryBriefly<T>(
  { signal, progress }: JobContext,
  work: () => Promise<T>,
  isTemporary: (error: unknown) => boolean = () => true,
): Promise<T> {
  const onRetry = (error: unknown): void => progress(asBelayError(error).message);
  return retry({ limit: MINUTE, pause: POLL, isTemporary, onRetry, signal }, work);
}

/** PBM accepts a command that no agent can run, and then never reports on it. */
export function waitUntilReady(context: JobContext, kind: PbmJob['kind']): Promise<null> {
  const check = async (): Promise<Polled<null>> => {
    const waiting = context.entry().cancel ? null : await obstacle(context, kind);
    return waiting === null ? { value: null } : { waiting, limit: READY_TIMEOUT };
  };
  return poll(context, check, READY_TIMEOUT);
}

async function obstacle(
  { cluster, collections, process, replicaSet }: JobContext,
  kind: PbmJob['kind'],
): Promise<string | null> {
  if (!process.ready) return `pbm-agent is not running: ${process.status.message || 'starting'}`;
  const busy = (await collections.locks()).find(({ type, stale }) => type !== 'pitr' && !stale);
  if (busy) return `another PBM operation is running: ${busy.type} on ${busy.replset}`;
  if (kind !== 'backup' && kind !== 'restore') return null;
  const nodes = await collections.nodes();
  for (const name of [replicaSet, ...(await cluster.shards())]) {
    const alive = nodes.filter((node) => node.replicaSet === name && node.alive);
    if (kind === 'restore' && !alive.some(({ primary }) => primary))
      return `no pbm-agent runs on the primary of ${name}`;
    if (kind === 'backup' && !alive.some(({ ok }) => ok))
      return `no pbm-agent of ${name} is ready: ${alive[0]?.error ?? 'no heartbeat'}`;
    // PBM chooses a member by its recorded state, which can be unknown for seconds after a restart of mongod.
    if (kind === 'backup' && !alive.some(({ ok, primary, secondary }) => ok && (primary || secondary)))
      return `no pbm-agent of ${name} reports a primary or a secondary`;
  }
  return null;
}

/** Journals the end of PBM's command queue, so that the command sent next can be found after a crash. */
async function markSending(context: JobContext): Promise<string> {
  const last = (await context.collections.commands()).at(-1);
  // PBM ignores a second command of the same kind within one second.
  if (last?.ts === Math.floor(Date.now() / SECOND)) await sleep(SECOND - (Date.now() % SECOND));
  const sentAfter = String(last?._id ?? '');
  context.save({ sentAfter });
  return sentAfter;
}

/**
 * Runs a pbm command that queues work, and returns the previous end of the queue and pbm's error, if any. pbm queues
 * nothing while it sees a lock, which can appear after `waitUntilReady`: a pbm-agent that reads a command late takes
 * its lock for a moment, although another has already finished it.
 */
export async function sendCommand(
  context: JobContext,
  args: readonly string[],
  file?: object,
): Promise<{ readonly after: string; readonly error: BelayError | null }> {
  for (let attempt = 1; ; attempt++) {
    const after = await markSending(context);
    const error = await context.process.cli(args, file).then(() => null, asBelayError);
    if (!error?.message.includes(BUSY) || attempt === BUSY_ATTEMPTS) return { after, error };
    context.progress(error.message);
    await sleep(POLL, undefined, { signal: context.signal });
    if (context.entry().cancel) return { after, error };
  }
}

/** Direct access to the storages and replica sets that PBM is configured for. */
export interface PbmAccess {
  withStorage<T>(work: (files: StorageFiles) => Promise<T>, profile?: string): Promise<T>;
  /** Runs `work` on the member that the pbm-agents report as the primary. */
  withPrimary<T>(replicaSet: string, work: (client: MongoClient) => Promise<T>): Promise<T>;
}

export const pbmAccess = (collections: PbmCollections, session: Session): PbmAccess => ({
  async withStorage(work, profile) {
    const storage = await collections.storage(profile);
    const { storagePaths, storageMarkers, storageCaPem: caPem, keyFile } = session.goal;
    // A database's administrator can edit PBM's configuration, and this process is not confined.
    if (storage.type === 'filesystem' && storagePaths?.includes(storage.path) === false)
      throw new Error(`PBM is configured for ${storage.path}, which is not a storage of this database`);
    const marker = storageMarkers?.find(({ path }) => path === storageLocation(storage))?.file;
    const credentials = storage.type === 's3' && (storage.credentials ?? keyFile?.keys);
    if (keyFile && credentials === undefined)
      throw new Error("the Secret with the storage's keys is missing");
    const checked = {
      ...storage,
      ...(credentials && { credentials }),
      ...(caPem && { caPem }),
      ...(marker && { marker }),
    };
    // The mount may have gone meanwhile, and then the files only seemed to be missing.
    return withStorage(checked, session.signal, (files) => work(files).finally(() => requireMarker(checked)));
  },
  async withPrimary(replicaSet, work) {
    const node = (await collections.nodes()).find(
      (one) => one.replicaSet === replicaSet && one.alive && one.primary,
    );
    if (node === undefined) throw new Error(`replica set ${replicaSet} has no primary`);
    return session.cluster.withMember(node.host, work);
  },
});
