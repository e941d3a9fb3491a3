/**
 * The job that proves one replica set of a snapshot. It succeeds with a verdict, which may be that the snapshot does not restore.
 * It fails if the storage or the host kept it from finding out.
 */
import { mkdir, rm } from 'node:fs/promises';
import { MongoServerError } from 'mongodb';
import { WrongKey } from '../../../../backup/archive/keys.ts';
import { isKeyDatabase, METADATA_FILES, WantedNamespaces } from '../../../../backup/replay/neededData.ts';
import { attempt } from '../../../../base/attempt.ts';
import { type Bytes, formatBytes, formatMoment, type Millis } from '../../../../base/units.ts';
import { publicNamespace } from '../../../../collections/collectionKind.ts';
import { liveCollections } from '../../../../collections/liveCatalog.ts';
import type { ProofVerdict } from '../../../../model/kinds/proof.ts';
import type { ProofJob } from '../../../../protocol/recovery.ts';
import { faultOf, type RecoveryContext, restoreCauseOf } from '../../../jobs/context.ts';
import { MongodExit } from '../../../jobs/scratchLog.ts';
import { dataPathOf } from '../../../jobs/scratchMongod.ts';
import { requireRestoreMode } from '../checkpoint.ts';
import { withPartOfFiles } from '../namespaces.ts';
import type { Survey } from '../partial/survey.ts';
import { readSavedOplog, startInEachMode, type Target, withRecoveredFiles } from '../replay.ts';
import { type Contents, inspect, NeedsMoreFiles, restoreFiles, sizeOf } from '../snapshotFiles.ts';
import { chooseCollections, readBack } from './selection.ts';

type Finding = Omit<ProofVerdict, 'downloadedBytes' | 'wholeOplog'>;

interface Meter {
  /** What may still be downloaded. */
  readonly remaining: () => Bytes;
  /** Gets the duration of a pass that has read all saved oplog until the job's time. */
  readonly readOplog: (millis: Millis) => void;
}

interface Run extends Meter {
  readonly context: RecoveryContext;
  readonly job: ProofJob;
  readonly contents: Contents;
}

const isContinued = ({ source }: Target): boolean => source.continued !== undefined;
const readsOplog = (job: ProofJob): boolean => job.time !== undefined || isContinued(job);

/** Whether an error would also fail a real restore. Any other comes from the storage or the host, and may pass. */
function condemns(error: unknown): boolean {
  if (error instanceof MongodExit) return error.restoreCause.code !== 'Unrelated';
  return error instanceof WrongKey || error instanceof MongoServerError || faultOf(error) === 'source';
}

/** Throws the error unless it condemns the snapshot. */
function failure(cause: NonNullable<Finding['cause']>, error: unknown): Finding {
  if (!condemns(error)) throw error;
  return { state: 'Failed', cause, message: (error as Error).message };
}

/** restic has found a missing or altered file. */
const isDamage = (error: unknown): boolean =>
  !(error instanceof MongodExit) &&
  ['BackupUnusable', 'RepositoryDamaged'].includes(restoreCauseOf(error).code);

const errorOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => null,
    (error: unknown) => error,
  );

/** Returns what it has read back, in words. */
function restorePart({ context, job, contents, remaining, readOplog }: Run, target: Target): Promise<string> {
  let namespaces: readonly string[] = [];
  const seed = job.wholeOplog ? `${job.source.snapshot}/${job.time}` : job.source.snapshot;
  const select = (surveyed: Survey): WantedNamespaces => {
    if (target.time !== undefined) readOplog(surveyed.readMillis);
    // Half of the remaining download is left for the server's own files, and for the oplog.
    namespaces = chooseCollections(surveyed, contents, seed, remaining() / 2);
    return new WantedNamespaces(namespaces);
  };
  return withPartOfFiles(context, target, contents, select, (client) => readBack(client, namespaces));
}

function restoreWhole({ context, contents }: Run, target: Target): Promise<string> {
  return withRecoveredFiles(context, target, contents, null, async (client) => {
    const first = await liveCollections(client).next();
    return readBack(client, first.done ? [] : [publicNamespace(`${first.value.db}.${first.value.name}`)]);
  });
}

/** Starts the build with the options and keys of a restore, but without data. */
async function startWithoutData({ context, job, contents }: Run): Promise<void> {
  await rm(dataPathOf(context), { recursive: true, force: true });
  await mkdir(dataPathOf(context), { mode: 0o700 });
  const keyFiles = [...contents.files.keys()].filter(isKeyDatabase);
  // With KMIP or Vault, storage.bson names the master key.
  if (keyFiles.length > 0) await restoreFiles(context, job.source, contents, [...keyFiles, 'storage.bson']);
  await startInEachMode(context);
}

/** Finds out whether the snapshot or the oplog after it has made `restore` fail. */
async function blame(run: Run, restore: typeof restorePart, error: unknown): Promise<Finding> {
  if (isDamage(error)) return failure('Damage', error);
  const isUnreadable =
    error instanceof WrongKey || ['OplogDamaged', 'OplogMissing'].includes(restoreCauseOf(error).code);
  if (isUnreadable) return failure('Oplog', error);
  const replays = run.job.time !== undefined && condemns(error);
  const isOplogFault = replays && (await errorOf(restore(run, { source: run.job.source }))) === null;
  return failure(isOplogFault ? 'Oplog' : 'Snapshot', error);
}

function proven({ job }: Run, restored: string, read: string): Finding {
  const across = isContinued(job) ? ' across a restore' : '';
  const oplog = job.wholeOplog ? `all oplog until ${formatMoment(job.time ?? 0)}` : 'the oplog after it';
  const replay = readsOplog(job) ? `, replayed ${oplog}${across},` : '';
  return { state: 'Proven', message: `restored ${restored}${replay} and ${read}` };
}

/** No restore fits the limit, but the build has started. The saved oplog may still be readable. */
async function proveWithoutRestore({ context, job }: Run, reason: NeedsMoreFiles): Promise<Finding> {
  const error = readsOplog(job) ? await errorOf(readSavedOplog(context, job)) : null;
  if (error !== null && !(error instanceof NeedsMoreFiles)) return failure('Oplog', error);
  const oplog = readsOplog(job) && error === null ? ' and the oplog after it' : '';
  return {
    state: 'Partial',
    message: `the build starts with the options of a restore, and the keys open the snapshot${oplog}; only a drill can test its data, because ${reason.message}`,
  };
}

/** A restore of a part has failed. That may only mean that this build cannot open a part. */
async function proveAfter(run: Run, error: unknown): Promise<Finding> {
  const { context, job, contents, remaining } = run;
  if (!(error instanceof NeedsMoreFiles || condemns(error))) throw error;
  const startError = await errorOf(startWithoutData(run));
  if (startError !== null) return failure(isDamage(startError) ? 'Damage' : 'Setup', startError);
  if (!(error instanceof NeedsMoreFiles)) return blame(run, restorePart, error);
  if (contents.size <= remaining()) {
    try {
      return proven(run, 'the whole snapshot', await restoreWhole(run, job));
    } catch (wholeError) {
      if (!(wholeError instanceof NeedsMoreFiles)) return blame(run, restoreWhole, wholeError);
    }
  }
  const opensParts = attempt(() => requireRestoreMode(context), false) !== false;
  return opensParts && error.cause !== undefined
    ? blame(run, restorePart, error.cause)
    : proveWithoutRestore(run, error);
}

async function prove(context: RecoveryContext, job: ProofJob, meter: Meter): Promise<Finding> {
  let contents: Contents;
  try {
    contents = await inspect(context, job.source);
  } catch (error) {
    return failure(isDamage(error) ? 'Damage' : 'Setup', error);
  }
  const run = { context, job, contents, ...meter };
  try {
    // The metadata files are read up to three times. They grow with the number of collections, but are stored highly compressed.
    context.beforeDownload?.(sizeOf(contents, METADATA_FILES));
    return proven(run, 'a part of the snapshot', await restorePart(run, job));
  } catch (error) {
    return proveAfter(run, error);
  }
}

export async function proveSnapshot(context: RecoveryContext, job: ProofJob): Promise<ProofVerdict> {
  let downloadedBytes = 0;
  const wholeOplog: { downloadedBytes: Bytes; readMillis?: Millis } = { downloadedBytes: 0 };
  const remaining = (): Bytes => job.maxBytes - downloadedBytes;
  const beforeDownload: RecoveryContext['beforeDownload'] = (bytes, content) => {
    if (job.wholeOplog && content === 'savedOplog') wholeOplog.downloadedBytes += bytes;
    else if (bytes <= remaining()) downloadedBytes += bytes;
    else
      throw new NeedsMoreFiles(
        `a restore needs more than the ${formatBytes(job.maxBytes)} of spec.backup.proof.maxDownload`,
      );
  };
  const readOplog = (millis: Millis): void => {
    wholeOplog.readMillis = millis;
  };
  const finding = await prove({ ...context, beforeDownload }, job, { remaining, readOplog });
  // An aborted job kills its processes, which says nothing about the snapshot.
  context.signal.throwIfAborted();
  return { ...finding, downloadedBytes, ...(job.wholeOplog && { wholeOplog }) };
}
