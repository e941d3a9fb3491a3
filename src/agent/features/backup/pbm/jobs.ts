/** Runs the jobs of the backup queue with PBM. All but backups and restores are safe to repeat after an interruption. */

import { causeOfRefusal } from '../../../../backup/pbm/replay/inspect.ts';
import { requireMarker } from '../../../../backup/storage/marker.ts';
import { mountOf } from '../../../../backup/storage/mount.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { succeeds } from '../../../../base/attempt.ts';
import { asBelayError } from '../../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { profileName, RESERVED_PROFILE } from '../../../../model/mongodb/pbm/support.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import type { PbmJob } from '../../../../protocol/pbm/contract.ts';
import { type StorageTarget, storageLocation } from '../../../../protocol/storage.ts';
import { whileProgressing } from '../../../../system/progress.ts';
import { endSamplingEverywhere } from '../../profiler/members.ts';
import type { JobResult } from '../queue/queue.ts';
import { runCheckedBackup } from './checkedBackup.ts';
import { runCheckedRestore } from './checkedRestore.ts';
import { pbmTime, type TransferJob } from './cli.ts';
import { removeKeysFromQueue } from './commands.ts';
import {
  type JobContext,
  PICKUP_TIMEOUT,
  poll,
  STALE_TIMEOUT,
  sendCommand,
  UNREADABLE_TIMEOUT,
  waitUntilReady,
} from './context.ts';
import { continuesSavedOplog, replicaSetsOf, saveRestOfOplog, startOplogRange } from './ownChunks.ts';
import {
  hasLongHistory,
  knowsRecordsOf,
  presetStorage,
  recordAll,
  recordForRestore,
  UnknownFormat,
} from './records.ts';
import { asConfigured, storageConfig } from './storageConfig.ts';

type JobOf<Kind> = Extract<BackupJob, { kind: Kind }>;

const RESYNC = ['config', '--force-resync'];

async function runRepeatable(context: JobContext, job: Exclude<PbmJob, TransferJob>): Promise<unknown> {
  switch (job.kind) {
    case 'configure':
      return configure(context, job);
    case 'setPitr':
      await send(context, ['config', `--set=pitr.enabled=${job.enabled}`]);
      if (job.saveRest) return saveRestOfOplog(context, () => slicingStopped(context));
      return job.enabled || slicingStopped(context);
    case 'addProfile':
      if (job.name === profileName(RESERVED_PROFILE))
        await context.collections.removeProfile(RESERVED_PROFILE);
      await context.collections.removeProfile(job.name);
      await send(context, ['profile', 'add', job.name], {
        storage: await prepare(context, asConfigured(job)),
      });
      return send(context, ['profile', 'sync', job.name]);
    case 'removeProfile':
      return context.collections.removeProfile(job.name);
    case 'resync':
      return send(context, job.profile === undefined ? RESYNC : ['profile', 'sync', job.profile]);
    case 'deleteBackup':
      return deleteBackup(context, job.name);
    case 'deletePitr':
      return deletePitr(context, job);
  }
}

/** PBM may delete every chunk that begins before the given time, including the one that a snapshot continues in. */
async function deletePitr(context: JobContext, job: JobOf<'deletePitr'>): Promise<unknown> {
  const before = (time: Millis): Promise<boolean> =>
    send(context, ['delete-pitr', '--yes', `--older-than=${pbmTime(time)}`]);
  if (job.olderThan === undefined) return send(context, ['delete-pitr', '--yes', '--all']);
  if (!job.snapshot) return before(job.olderThan);
  const starts: Millis[] = [];
  for (const rs of await replicaSetsOf(context)) {
    const needed = await context.collections.lastChunk(rs, job.olderThan / SECOND);
    if (needed !== undefined) starts.push(needed.start_ts.t * SECOND);
  }
  return starts.length > 0 && before(Math.min(...starts));
}

async function configure(context: JobContext, job: JobOf<'configure'>): Promise<void> {
  const unchanged = await context.collections.usesStorage(asConfigured(job));
  const { enabled, oplogSpanMin, compression } = job.pitr;
  const { oplogOnly } = job;
  const resync = job.resync || context.retry || !unchanged;
  const paused = oplogOnly && (resync || oplogOnly.restart || !(await continuesSavedOplog(context)));
  const config = {
    storage: await prepare(context, asConfigured(job)),
    pitr: { enabled: enabled && !paused, oplogSpanMin, compression, ...(oplogOnly && { oplogOnly: true }) },
  };
  const recorded = resync && (await writeRecords(context, job, config.storage));
  const resynced = await send(context, ['config', '--file'], config);
  // Newer versions skip the resync when only the keys change, but restore with the keys in each backup's record.
  if (!resynced && resync && !(recorded && (await readsRecords(context, job.only?.backup))))
    await send(context, RESYNC);
  if (!paused) return;
  await slicingStopped(context);
  await startOplogRange(context, oplogOnly);
  await send(context, ['config', `--set=pitr.enabled=${enabled}`]);
}

/** Whether PBM accepts the records that Belay wrote. */
const readsRecords = ({ process }: JobContext, backup: string | undefined): Promise<boolean> =>
  succeeds(process.cli(backup === undefined ? ['list'] : ['describe-backup', backup]));

/** Does the work of a resync for a restore, and on a storage with a long history. Returns whether it did. */
async function writeRecords(
  context: JobContext,
  { storage, only }: JobOf<'configure'>,
  store: object,
): Promise<boolean> {
  const { collections } = context;
  if (!knowsRecordsOf((await context.process.build()).version)) return false;
  const limit = { what: 'reading the storage', limit: UNREADABLE_TIMEOUT, signal: context.signal };
  return whileProgressing(limit, ({ signal, advance }) =>
    withStorage(storage, signal, async (files) => {
      const progress = (message: string): void => {
        advance();
        context.progress(message);
      };
      if (only === undefined && !(await hasLongHistory(files))) return false;
      const moved = (await collections.location()) !== storageLocation(storage);
      const records = { admin: context.cluster.primary().db('admin'), files, store, progress };
      await presetStorage(records, moved);
      await (only ? recordForRestore(records, only.backup, only.time) : recordAll(records));
      return true;
    }),
  ).catch((error: unknown) => (error instanceof UnknownFormat ? false : Promise.reject(error)));
}

/** PBM writes world-readable files, so a new directory is made private. */
async function prepare({ process }: JobContext, storage: StorageTarget): Promise<object> {
  await requireMarker(storage);
  if (storage.type === 'filesystem') await mountOf(storage).calls.makeDirectory(storage.path);
  return storageConfig(storage, (await process.build()).version);
}

async function deleteBackup(context: JobContext, name: string): Promise<void> {
  const { collections } = context;
  const [backup] = await collections.backups({ name });
  if (backup === undefined) return;
  if (backup.state === 'failed') await collections.markFailed(name);
  await send(context, ['delete-backup', '--yes', name]);
  if ((await collections.backups({ name })).length > 0) throw new Error(`PBM did not delete backup ${name}`);
}

const slicingStopped = (context: JobContext): Promise<null> =>
  poll(context, async () =>
    (await context.collections.locks()).some(({ type, stale }) => type === 'pitr' && !stale)
      ? { waiting: 'oplog slicing has not stopped', limit: 2 * MINUTE }
      : { value: null },
  );

/** Runs pbm and waits for the commands it queued; returns whether there were any. `--wait` can return before they start. */
async function send(context: JobContext, args: readonly string[], file?: object): Promise<boolean> {
  const { collections } = context;
  const sent = await sendCommand(context, args, file);
  if (sent.error !== null) throw sent.error;
  const commands = await collections.commands(sent.after);
  for (const { _id, cmd } of commands) {
    const opid = String(_id);
    const error = await poll(context, async () => {
      const acquired = await collections.wasAcquired(opid);
      const lock = (await collections.locks()).find((held) => held.opid === opid);
      if (lock?.stale) return { waiting: `pbm-agent stopped responding during ${cmd}`, limit: STALE_TIMEOUT };
      if (lock) return { waiting: `${cmd} is running` };
      const logged = await collections.lastError(opid);
      if (!acquired) return { waiting: logged ?? `no pbm-agent has started ${cmd}`, limit: PICKUP_TIMEOUT };
      // A resync logs an error for a damaged backup and still succeeds.
      return {
        value: logged !== null && (await collections.lastLog({ opid, msg: 'succeed' })) ? null : logged,
      };
    });
    if (error !== null) throw new Error(error);
  }
  return commands.length > 0;
}

export async function runPbmJob(context: JobContext, job: PbmJob): Promise<JobResult> {
  const sent = (): boolean => context.entry().sentAfter !== undefined;
  const transfer = job.kind === 'backup' || job.kind === 'restore';
  try {
    if (!transfer || !sent()) {
      await waitUntilReady(context, job.kind);
      if (context.entry().cancel) return { state: 'cancelled', message: '' };
    }
    const config = context.member.config();
    if (job.kind === 'backup' && job.type === 'physical' && config?.role === 'replicaSet' && !sent())
      await endSamplingEverywhere(config).catch(() => {});
    if (job.kind === 'backup') return await runCheckedBackup(context, job);
    if (job.kind === 'restore') return await runCheckedRestore(context, job);
    await runRepeatable(context, job);
    await removeKeysFromQueue(context.cluster.primary().db('admin'));
    return { state: 'succeeded', message: '' };
  } catch (error) {
    return {
      state: job.kind === 'restore' && sent() ? 'unknown' : 'failed',
      message: asBelayError(error).message,
      ...(job.kind === 'restore' && { cause: causeOfRefusal(error) }),
    };
  }
}
