/** Backups and restores: started at most once, then followed to their end, also by a later agent process. */
import { setTimeout as sleep } from 'node:timers/promises';
import { stateOf } from '../../../../backup/pbm/metadata.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { backupKinds } from '../../../../model/mongodb/pbm/support.ts';
import type { JobResult } from '../queue/queue.ts';
import { type TransferJob, transferArguments } from './cli.ts';
import type { SentCommand } from './collections.ts';
import {
  type JobContext,
  PICKUP_TIMEOUT,
  type Polled,
  poll,
  retryBriefly,
  STALE_TIMEOUT,
  sendCommand,
} from './context.ts';
import { MORE_MEMORY, pbmBudget, restoreOptions } from './memory.ts';
import { physicalRestoreCheck, recordTargetSettings } from './physicalRestore.ts';

/** Between polls that start the CLI. */
const CLI_INTERVAL: Millis = 2 * SECOND;
/** PBM's default of 33 s is too short for a busy member, which first saves its oplog and measures every collection. */
const BACKUP_START_LIMIT: Millis = 2 * MINUTE;

/** Throws when the outcome cannot be observed. */
export async function runTransfer(context: JobContext, job: TransferJob): Promise<JobResult> {
  const refusal = context.entry().opid === undefined ? await start(context, job) : null;
  if (refusal !== null) return { state: 'failed', message: refusal };
  if (job.kind === 'restore' && job.physical)
    return poll(context, physicalRestoreCheck(context, job.physical, job.time));
  return poll(context, () => check(context, job.kind));
}

/** Returns pbm's error if it queued nothing. The name is read from the queue, because pbm prints none when it times out. */
async function start(context: JobContext, job: TransferJob): Promise<string | null> {
  const { process, collections } = context;
  let refusal: string | null = null;
  if (context.entry().sentAfter === undefined) {
    const unsupported = await process.unsupported(
      job.kind === 'backup' ? [job.type] : backupKinds(Boolean(job.physical), Boolean(job.time)),
    );
    if (unsupported !== null) return unsupported;
    const args = transferArguments(job, (await process.build()).version);
    if (job.kind === 'restore' && job.physical) await recordTargetSettings(context, job);
    await retryBriefly(context, () => collections.setOptions(optionsFor(context, job)));
    context.progress('starting');
    refusal = (await sendCommand(context, args)).error?.message ?? null;
  }
  const command = await poll<SentCommand | undefined>(context, async () => {
    const value = (await collections.commands(context.entry().sentAfter)).find(({ cmd, restore }) =>
      job.kind === 'backup' ? cmd === 'backup' : restore?.backupName === job.backup,
    );
    // The pbm process of a killed agent may still be about to send it.
    return value || refusal !== null
      ? { value }
      : {
          waiting: `the ${job.kind} was interrupted while starting and has not reached PBM`,
          limit: PICKUP_TIMEOUT,
        };
  });
  if (command === undefined) return refusal;
  context.save({
    opid: String(command._id),
    request: { ...context.entry().request, name: String(command[job.kind]?.name) },
  });
  return null;
}

const optionsFor = ({ member }: JobContext, job: TransferJob): object =>
  job.kind === 'backup'
    ? { 'backup.timeouts.startingStatus': BACKUP_START_LIMIT / SECOND }
    : { restore: restoreOptions(pbmBudget(job.memoryBytes ?? member.config()?.limits.memoryBytes)) };

/** Only this member's pbm-agent is known to have lacked memory. */
function causeOfSilence({ process: { shortage }, entry }: JobContext): string {
  return shortage !== null && shortage.at >= entry().request.startedAt
    ? `: ${shortage.message}`
    : ` (if it ran out of memory, ${MORE_MEMORY})`;
}

/** PBM's names of stages that are not plain words. */
const STAGES: Readonly<Record<string, string>> = {
  dumpDone: 'the collections are copied; the oplog follows',
};

async function check(context: JobContext, kind: TransferJob['kind']): Promise<Polled<JobResult>> {
  const { collections } = context;
  const { opid = '', cancel } = context.entry();
  const locks = (await collections.locks()).filter((lock) => lock.opid === opid);
  const { status = 'starting', error = '' } = (await collections.progress(kind, opid)) ?? {};
  const state = stateOf(status);
  const lost = locks.find(({ stale }) => stale);
  // PBM marks a backup as done before it has written the metadata file.
  if (lost && (state === 'running' || (state === 'succeeded' && kind === 'backup')))
    return {
      waiting: `pbm-agent of ${lost.replset} stopped responding at stage ${status}${causeOfSilence(context)}`,
      limit: STALE_TIMEOUT,
    };
  if (state !== 'running')
    return locks.some(({ stale }) => !stale)
      ? { waiting: error || 'PBM has not released its lock', limit: 10 * MINUTE }
      : { value: await withBackup(context, { state, message: error }) };
  if (locks.length === 0)
    return {
      waiting: (await collections.lastError(opid)) ?? `waiting for a pbm-agent to run the ${kind}`,
      limit: PICKUP_TIMEOUT,
    };
  if (cancel && kind === 'backup') {
    await context.process.cli(['cancel-backup']);
    await sleep(CLI_INTERVAL);
  }
  return { waiting: STAGES[status] ?? status };
}

async function withBackup(context: JobContext, result: JobResult): Promise<JobResult> {
  const { kind, request } = context.entry();
  const [backup] = kind === 'backup' ? await context.collections.backups({ name: request.name ?? '' }) : [];
  return backup ? { ...result, backup } : result;
}
