/** Runs a member's backup jobs one after the other. Each saves its steps, so that the next agent can resume it. */

import { asBelayError } from '../../../../base/error.ts';
import { Redactor } from '../../../../base/redact.ts';
import { decode, reveal } from '../../../../channel/wire.ts';
import { type BackupJob, type BackupJobReport, backupJob } from '../../../../protocol/backups.ts';
import type { SnapshotProgress } from '../../../../protocol/snapshot.ts';
import type { WorkGroup } from '../../../../system/work.ts';
import { JobRunner } from '../../../jobs/runner.ts';
import { digestOf, type JobStore, jobStore } from '../../../jobs/store.ts';

const REPORTED = 32;
/** Restores are never forgotten. */
const KEPT = 256;

/** What the queue gives to the job that it runs. */
export interface QueuedJob {
  readonly replicaSet: string;
  /** Aborted when the agent stops. The next agent resumes the job. */
  readonly signal: AbortSignal;
  /** The previous job of this kind failed, or this one was interrupted. */
  readonly retry: boolean;
  entry(): JournalEntry;
  /** On disk when it returns. */
  save(change: Partial<JournalEntry>): void;
  progress(message: string, progress?: SnapshotProgress): void;
}

export type JobResult = Pick<BackupJobReport, 'state' | 'message' | 'backup' | 'settings' | 'cause'>;

interface Options {
  readonly work: WorkGroup;
  readonly directory: string;
  readonly execute: (context: QueuedJob, job: BackupJob) => Promise<JobResult>;
  readonly changed: () => void;
}

export class BackupQueue {
  /** It knows the secrets of every job that has run. */
  readonly redactor: Redactor = new Redactor();
  readonly #options: Options;
  readonly #journal: JobStore<JournalEntry>;
  readonly #runner: JobRunner<JournalEntry>;

  constructor(options: Options) {
    this.#options = options;
    this.#journal = backupJournal(options.directory);
    // A restore must never run twice, so a result counts only once it is on disk.
    this.#runner = new JobRunner(options.work, this.#journal, {
      isFinished: ({ job }) => job === null,
      afterRestart: 'resume',
      repeats: () => false,
      afterFailedSave: 'resume',
    });
    this.#journal.load();
    this.#runner.open();
  }

  get #oldestFirst(): readonly JournalEntry[] {
    return [...this.#journal.entries.values()].sort((a, b) => a.sequence - b.sequence);
  }

  get requests(): readonly BackupJobReport[] {
    return this.#oldestFirst
      .filter(({ job }, index, all) => job !== null || index >= all.length - REPORTED)
      .map(({ request }) => request);
  }

  get idle(): boolean {
    return this.#runner.unfinished.length === 0;
  }

  /** A finished job that is too old to be reported moves to the end, so that its result is reported again. */
  add(id: string, job: BackupJob): void {
    const request = { id, state: 'running', startedAt: Date.now(), message: 'queued' } as const;
    if (this.#runner.accepts(id)) this.#append({ kind: job.kind, job, request });
    else if (!this.requests.some((each) => each.id === id)) this.#append(this.#journal.entries.get(id)!);
  }

  #append(entry: Omit<JournalEntry, 'sequence'>): void {
    this.#journal.save({ ...entry, sequence: (this.#oldestFirst.at(-1)?.sequence ?? 0) + 1 });
    for (const { job, kind, request } of this.#oldestFirst.slice(0, -KEPT))
      if (job === null && kind !== 'restore') this.#journal.forget(request.id);
  }

  cancel(id: string): void {
    const known = this.#journal.entries.get(id);
    const now = Date.now();
    const request = { id, state: 'cancelled', startedAt: now, finishedAt: now, message: '' } as const;
    if (known) this.#journal.save({ ...known, cancel: true });
    else this.#append({ kind: null, job: null, request });
  }

  allowLock(id: string): void {
    const known = this.#journal.entries.get(id);
    if (known?.request.progress?.stage === 'awaitingLock') this.#journal.save({ ...known, mayLock: true });
  }

  /** Cancels the jobs of these kinds. Returns whether one of them has yet to stop. */
  cancelAll(kinds: readonly JournalEntry['kind'][]): boolean {
    const running = this.#runner.unfinished.filter(({ kind }) => kinds.includes(kind));
    for (const { cancel, request } of running) if (!cancel) this.cancel(request.id);
    return running.length > 0;
  }

  /** Runs the waiting jobs. Rejects if the journal cannot be written or `signal` aborts; the next call resumes. */
  async run(replicaSet: string, signal: AbortSignal): Promise<void> {
    while (!this.#runner.busy) {
      const entry = this.#oldestFirst.find(({ job }) => job !== null);
      if (!entry?.job) return;
      const { job, request } = entry;
      await this.#runner.run(request.id, () => this.#execute(this.#context(entry, replicaSet, signal), job));
      this.#options.changed();
    }
  }

  async #execute(context: QueuedJob, job: BackupJob): Promise<JournalEntry> {
    this.redactor.add(job);
    const result = await this.#options
      .execute(context, job)
      .catch((error: unknown): JobResult => ({ state: 'failed', message: asBelayError(error).message }));
    context.signal.throwIfAborted();
    const { progress: _, ...request } = context.entry().request;
    const ended = { ...result, message: this.redactor.message(result.message), finishedAt: Date.now() };
    return { ...context.entry(), job: null, request: { ...request, ...ended } };
  }

  #context(initial: JournalEntry, replicaSet: string, signal: AbortSignal): QueuedJob {
    const { entries, save } = this.#journal;
    const entry = (): JournalEntry => entries.get(initial.request.id) ?? initial;
    const previous = this.#oldestFirst.findLast(({ kind, job }) => kind === initial.kind && job === null);
    return {
      signal,
      replicaSet,
      entry,
      retry: initial.sentAfter !== undefined || previous?.request.state === 'failed',
      save: (change) => {
        signal.throwIfAborted();
        save({ ...entry(), ...change });
        this.#options.changed();
      },
      progress: (message, progress) => {
        const shown = { message: this.redactor.message(message), ...(progress && { progress }) };
        entries.set(initial.request.id, { ...entry(), request: { ...entry().request, ...shown } });
        this.#options.changed();
      },
    };
  }
}

/** The record of a job. A method may add fields for the steps of its own jobs. */
export interface JournalEntry {
  readonly sequence: number;
  readonly kind: BackupJob['kind'] | null;
  readonly request: BackupJobReport;
  /** Null once the request is final, because it can hold storage keys. */
  readonly job: BackupJob | null;
  /** Written before the job first acts, so it marks an interrupted one. The method decides on its value. */
  readonly sentAfter?: string;
  readonly cancel?: boolean;
  /** The member of a snapshot has its maintenance lock. */
  readonly mayLock?: boolean;
}

export const backupJournal = (directory: string): JobStore<JournalEntry> =>
  jobStore<JournalEntry>(directory, {
    idOf: ({ request }) => request.id,
    fileName: (id) => digestOf(id, 32),
    parse: (stored, path) => {
      // Skipping the file could start a restore a second time.
      if (stored === null) throw new Error(`${path} is damaged`);
      return { ...stored, job: stored.job && decode(backupJob, stored.job, 'job') };
    },
    serialize: reveal,
  });
