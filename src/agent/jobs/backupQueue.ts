/** Runs a member's journalled PBM jobs in order. */

import type { Redactor } from '../../backup/redact.ts';
import { asBelayError } from '../../base/error.ts';
import type { PbmJob } from '../../protocol/pbm.ts';
import { runCheckedBackup } from '../features/pbm/checkedBackup.ts';
import { runCheckedRestore } from '../features/pbm/checkedRestore.ts';
import { type JobContext, type JobResult, waitUntilReady } from '../features/pbm/context.ts';
import { runRepeatable } from '../features/pbm/jobs.ts';
import { endSamplingEverywhere } from '../features/profiler/members.ts';
import { completeSnapshot } from '../features/snapshot/complete.ts';
import { takeSnapshot } from '../features/snapshot/take.ts';
import type { JournalEntry, PbmJournal } from './backupJournal.ts';

interface Options extends Pick<JobContext, 'access' | 'collections' | 'member' | 'process' | 'signal'> {
  readonly journal: PbmJournal;
  readonly redactor: Redactor;
  readonly changed: () => void;
  /** Awaited before a result is reported. */
  readonly refresh: () => Promise<void>;
}

export class PbmQueue {
  readonly #options: Options;
  #running = false;

  constructor(options: Options) {
    this.#options = options;
  }

  add(id: string, job: PbmJob): void {
    const { journal } = this.#options;
    if (journal.requests.some((request) => request.id === id)) return;
    journal.append(
      journal.get(id) ?? {
        kind: job.kind,
        job,
        request: { id, state: 'running', startedAt: Date.now(), message: 'queued' },
      },
    );
  }

  cancel(id: string): void {
    const { journal } = this.#options;
    const known = journal.get(id);
    const now = Date.now();
    if (known) journal.save({ ...known, cancel: true });
    else
      journal.append({
        kind: null,
        job: null,
        request: { id, state: 'cancelled', startedAt: now, finishedAt: now, message: '' },
      });
  }

  allowLock(id: string): void {
    const { journal } = this.#options;
    const known = journal.get(id);
    if (known?.request.progress?.stage === 'awaitingLock') journal.save({ ...known, mayLock: true });
  }

  /** Returns whether a snapshot has yet to stop. */
  cancelSnapshots(): boolean {
    const running = this.#options.journal.entries.filter(
      ({ job }) => job?.kind === 'snapshot' || job?.kind === 'completeSnapshot',
    );
    for (const { cancel, request } of running) if (!cancel) this.cancel(request.id);
    return running.length > 0;
  }

  get idle(): boolean {
    return this.#options.journal.entries.every(({ job }) => job === null);
  }

  /** Rejects if the journal cannot be written; the next call resumes. */
  async run(replicaSet: string): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    const { journal, redactor, refresh } = this.#options;
    const next = (): JournalEntry | undefined => journal.entries.find(({ job }) => job !== null);
    try {
      for (let entry = next(); entry?.job; entry = next()) {
        redactor.add(entry.job);
        const context = this.#context(entry, replicaSet);
        const result = await execute(context, entry.job);
        await refresh();
        const message = redactor.message(result.message);
        const { progress: _, ...request } = context.entry().request;
        context.save({
          job: null,
          request: { ...request, ...result, message, finishedAt: Date.now() },
        });
      }
    } finally {
      this.#running = false;
    }
  }

  #context(initial: JournalEntry, replicaSet: string): JobContext {
    const { journal, redactor, changed, access, collections, member, process, signal } = this.#options;
    const entry = (): JournalEntry => journal.get(initial.request.id) ?? initial;
    const previous = journal.entries.findLast(({ kind, job }) => kind === initial.kind && job === null);
    return {
      access,
      collections,
      member,
      process,
      signal,
      replicaSet,
      entry,
      retry: initial.sentAfter !== undefined || previous?.request.state === 'failed',
      save: (change) => {
        signal.throwIfAborted();
        journal.save({ ...entry(), ...change });
        changed();
      },
      progress: (message, progress) => {
        journal.setProgress(entry(), { message: redactor.message(message), ...(progress && { progress }) });
        changed();
      },
    };
  }
}

async function execute(context: JobContext, job: PbmJob): Promise<JobResult> {
  const sent = (): boolean => context.entry().sentAfter !== undefined;
  const transfer = job.kind === 'backup' || job.kind === 'restore';
  try {
    if (job.kind === 'snapshot') return await takeSnapshot(context, job);
    if (job.kind === 'completeSnapshot') return await completeSnapshot(context, job);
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
    };
  }
}
