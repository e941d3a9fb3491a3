/** Runs one job of the backup queue with PBM. */

import { causeOfRefusal } from '../../../../backup/pbm/replay/inspect.ts';
import { asBelayError } from '../../../../base/error.ts';
import type { PbmJob } from '../../../../protocol/pbm/contract.ts';
import { endSamplingEverywhere } from '../../profiler/members.ts';
import { runCheckedBackup } from './checkedBackup.ts';
import { runCheckedRestore } from './checkedRestore.ts';
import { type JobContext, type JobResult, waitUntilReady } from './context.ts';
import { runRepeatable } from './jobs.ts';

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
    return { state: 'succeeded', message: '' };
  } catch (error) {
    return {
      state: job.kind === 'restore' && sent() ? 'unknown' : 'failed',
      message: asBelayError(error).message,
      ...(job.kind === 'restore' && { cause: causeOfRefusal(error) }),
    };
  }
}
