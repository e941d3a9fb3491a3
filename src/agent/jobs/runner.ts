/** Runs jobs in the background and records their results. Host operations, backups and recoveries differ in their retry rules. */

import type { WorkGroup } from '../../system/work.ts';
import type { JobStore } from './store.ts';

export interface RetryRules<Entry> {
  readonly isFinished: (entry: Entry) => boolean;
  /** What becomes of a job that the previous agent has left unfinished. It is resumed, or gets this result. */
  readonly afterRestart: 'resume' | ((entry: Entry) => Entry);
  /** Whether a known job runs again when the control plane sends it again. */
  readonly repeats: (known: Entry) => boolean;
  /** When a result cannot be written, `run` rejects and the job is resumed, or this is called and the result stays in memory. */
  readonly afterFailedSave: 'resume' | ((id: string, failure: unknown) => void);
}

export type JobRecords<Entry> = Pick<JobStore<Entry>, 'entries' | 'save'>;

export class JobRunner<Entry> {
  readonly #work: WorkGroup;
  readonly #store: JobRecords<Entry>;
  readonly #rules: RetryRules<Entry>;
  readonly #runs = new Map<string, { readonly abort: AbortController; readonly ended: Promise<void> }>();

  constructor(work: WorkGroup, store: JobRecords<Entry>, rules: RetryRules<Entry>) {
    this.#work = work;
    this.#store = store;
    this.#rules = rules;
  }

  /** Applies `afterRestart` to the jobs that the store has loaded, and returns those that must be resumed. */
  open(): readonly Entry[] {
    const { afterRestart, isFinished } = this.#rules;
    for (const [id, entry] of this.#store.entries)
      if (afterRestart !== 'resume' && !isFinished(entry)) this.#store.entries.set(id, afterRestart(entry));
    return this.unfinished;
  }

  get unfinished(): readonly Entry[] {
    return [...this.#store.entries.values()].filter((entry) => !this.#rules.isFinished(entry));
  }

  get busy(): boolean {
    return this.#runs.size > 0;
  }

  /** Whether a request with this id starts a job. */
  accepts(id: string): boolean {
    const known = this.#store.entries.get(id);
    return known === undefined || this.#rules.repeats(known);
  }

  /** Runs a job that is in the store. `work` returns its final entry, or null if there is nothing to record. Rejects during a shutdown. */
  run(id: string, work: (abort: AbortController) => Promise<Entry | null>): Promise<void> {
    const abort = new AbortController();
    // A job can be forgotten, and even be started again, before its aborted work has ended.
    const isLatest = (): boolean => this.#runs.get(id)?.abort === abort;
    const ended = this.#work
      .run(`job ${id}`, async (stopped) => {
        stopped.addEventListener('abort', () => abort.abort(stopped.reason));
        const result = await work(abort);
        if (result !== null && isLatest() && this.#store.entries.has(id)) this.#record(id, result);
      })
      .finally(() => isLatest() && this.#runs.delete(id));
    this.#runs.set(id, { abort, ended });
    return ended;
  }

  #record(id: string, result: Entry): void {
    try {
      this.#store.save(result);
    } catch (failure) {
      if (this.#rules.afterFailedSave === 'resume') throw failure;
      this.#store.entries.set(id, result);
      this.#rules.afterFailedSave(id, failure);
    }
  }

  /** Resolves when the job's work has ended. */
  async abort(id: string, reason: string): Promise<void> {
    const run = this.#runs.get(id);
    run?.abort.abort(new Error(reason));
    await run?.ended.catch(() => {});
  }

  async settled(): Promise<void> {
    await Promise.allSettled([...this.#runs.values()].map(({ ended }) => ended));
  }
}
