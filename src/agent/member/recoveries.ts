/** A member's recovery jobs. Only their reports are stored: the control plane sends an interrupted job again. */

import { globSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Redactor } from '../../base/redact.ts';
import type { Bytes } from '../../base/units.ts';
import { flattenConfig } from '../../model/mongodb/managedKeys.ts';
import type { CommandOutcome } from '../../protocol/goalConfig.ts';
import type {
  RecoveryCommand,
  RecoveryJob,
  RecoveryReport,
  RecoveryStage,
  RouterAccess,
} from '../../protocol/recovery.ts';
import { UNRELATED } from '../../protocol/restoreCause.ts';
import type { RevertExample } from '../../protocol/revert.ts';
import { abortable, bounded, systemClock } from '../../system/clock.ts';
import { readMemory } from '../../system/memory.ts';
import { isSmall, memoryBudget } from '../../system/memoryBudget.ts';
import { whileProgressing } from '../../system/progress.ts';
import { temporaryDirectory } from '../../system/temporaryDirectory.ts';
import { done } from '../core/database/commandContext.ts';
import { refusal } from '../core/database/mongo.ts';
import { discardDirectory, setAsideDirectory } from '../core/host/dataDirectories.ts';
import { type Inventory, sameOwner } from '../core/host/inventory.ts';
import { readSpace } from '../core/host/space.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';
import { runRehearsal } from '../features/rehearsal/job.ts';
import { prepareSeed } from '../features/seeding/seed.ts';
import {
  type CopyRecord,
  endAttempt,
  firstRecord,
  restoreCollections,
} from '../features/snapshotRestore/collections/job.ts';
import { liveDatabase } from '../features/snapshotRestore/collections/live.ts';
import { withResolvedSources } from '../features/snapshotRestore/continuation.ts';
import { prepareDirectory } from '../features/snapshotRestore/dataDirectory.ts';
import { proveSnapshot } from '../features/snapshotRestore/proof/job.ts';
import { checkSource } from '../features/snapshotRestore/replay.ts';
import { endRevert, revertWrites } from '../features/snapshotRestore/revert/job.ts';
import {
  faultOf,
  type MemberAccess,
  MemoryShortage,
  type RecoveryContext,
  RecoveryFailure,
  restoreCauseOf,
  withLayoutOf,
} from '../jobs/context.ts';
import { ABORT_GRACE, KILL_LIMIT, MAX_WARNINGS, REMOVAL_LIMIT } from '../jobs/limits.ts';
import { outsideWarning } from '../jobs/ownFiles.ts';
import { JobRunner } from '../jobs/runner.ts';
import { dataPathOf, killOrphans } from '../jobs/scratchMongod.ts';
import { SpaceShortage } from '../jobs/space.ts';
import { type JobFormat, type JobStore, jobStore, recoveryKey } from '../jobs/store.ts';
import { untilStalled, watchJob } from '../jobs/watch.ts';
import type { MemberContext } from './context.ts';
import type { MemberData } from './data.ts';

const STAGES: Readonly<Record<RecoveryStage, string>> = {
  files: 'reading the snapshot',
  oplog: 'reading the oplog',
  replay: 'replaying the oplog',
  finish: 'checking the restored data',
  copy: 'copying the documents',
  indexes: 'building the indexes',
  swap: 'swapping the collections',
  sample: 'preparing to sample',
  change: 'changing the copy',
  run: 'running the samples',
};

const FIRST_STAGES: Partial<Record<RecoveryJob['kind'], RecoveryStage>> = {
  rehearsal: 'sample',
  replaced: 'copy',
  reverted: 'copy',
};

function reportedKind({ kind }: RecoveryJob): RecoveryReport['kind'] {
  const isCollection =
    kind === 'collections' || kind === 'replaced' || kind === 'revert' || kind === 'reverted';
  return isCollection ? 'collection' : kind;
}

interface RecoveryOptions extends MemberContext {
  /** The reports are stored here, in the service's directory. */
  readonly directory: string;
  readonly data: MemberData;
  readonly mongod: (version: string) => Promise<string>;
  readonly endSampling: () => Promise<void>;
  readonly members: MemberAccess;
}

interface Entry {
  report: RecoveryReport;
  copy?: CopyRecord;
  /** How many attempts have run out of memory. Each one quarters the budget of the next. */
  shortages?: number;
  /** The memory budget of its latest process. */
  budget?: Bytes;
}

const FORMAT: JobFormat<Entry> = {
  idOf: ({ report }) => recoveryKey(report.requestId),
  fileName: (key) => key,
  parse: (stored) => (stored?.report ? stored : null),
  // A check is for disks that may be full, and repeating it does no harm.
  serialize: ({ budget: _, ...entry }) => (entry.report.kind === 'check' ? null : entry),
};

const whileRemoving = (disk: string, removal: Promise<void>): Promise<void> =>
  whileProgressing(
    { what: 'deleting the files', limit: REMOVAL_LIMIT, measure: () => readSpace(disk)?.freeBytes ?? 0 },
    () => removal,
  );
const remove = (path: string): Promise<void> =>
  whileRemoving(dirname(path), rm(path, { recursive: true, force: true, maxRetries: 5 }));
const interrupted = (report: RecoveryReport, message: string): RecoveryReport => ({
  ...report,
  state: 'failed',
  fault: 'transient',
  cause: UNRELATED,
  message,
});

export class Recoveries {
  readonly #options: RecoveryOptions;
  readonly #store: JobStore<Entry>;
  readonly #runner: JobRunner<Entry>;
  #commands: Promise<unknown> = Promise.resolve();
  /** Those of the latest preview of a revert. They outlast its job, and never reach the disk. */
  #examples: { readonly requestId: string; readonly list: readonly RevertExample[] } | undefined;

  constructor(options: RecoveryOptions) {
    this.#options = options;
    this.#store = jobStore(options.directory, FORMAT);
    this.#runner = new JobRunner(options.jobs, this.#store, {
      isFinished: ({ report }) => report.state !== 'running',
      afterRestart: (entry) => ({
        ...entry,
        report: interrupted(entry.report, 'the agent was restarted'),
        // With cgroup v2, the kernel kills a whole container at its limit, and the next one cannot tell.
        ...(readMemory()?.limitBytes !== undefined && { shortages: (entry.shortages ?? 0) + 1 }),
      }),
      repeats: (known) => known.report.kind !== 'rehearsal' && this.#report(known).fault === 'transient',
      // After a restart, the job is reported as interrupted.
      afterFailedSave: () => {},
    });
  }

  /** Removes what the jobs of an earlier agent have left. */
  open(): void {
    this.#store.load();
    this.#runner.open();
    if (this.#options.service() === null) return;
    const left = globSync('*', { cwd: this.#workPath('') }).map((name) => this.#workPath(name));
    killOrphans(left);
    this.#commands = Promise.allSettled(left.map(remove));
  }

  get reports(): readonly RecoveryReport[] {
    return [...this.#store.entries.values()].map((entry) => this.#report(entry));
  }

  examplesOf(requestId: string): readonly RevertExample[] {
    return this.#examples?.requestId === requestId ? this.#examples.list : [];
  }

  #report({ report }: Entry): RecoveryReport {
    const { state, directory } = report;
    return state === 'succeeded' && directory !== undefined && !this.#hasDirectory(directory)
      ? interrupted(report, 'the prepared directory is gone')
      : report;
  }

  #hasDirectory(directory: number): boolean {
    const { facts } = this.#options.data;
    return facts.directory === directory || facts.setAside.includes(directory);
  }

  get #volume(): ReturnType<Inventory['volumePaths']> {
    const service = this.#options.service();
    if (service === null) throw new RecoveryFailure('member', 'the member has been removed');
    return this.#options.inventory.volumePaths(service.volumeId);
  }

  #workPath(key: string): string {
    return join(this.#volume.folder, 'recovery', key);
  }

  /** Returns false if the job is still removing its files. */
  #stop(key: string, reason: string): Promise<boolean> {
    return bounded(systemClock, this.#runner.abort(key, reason), ABORT_GRACE + KILL_LIMIT).then(
      () => true,
      () => false,
    );
  }

  run(command: RecoveryCommand): Promise<CommandOutcome> {
    const outcome = this.#commands.then(() => {
      this.#options.jobs.signal.throwIfAborted();
      if (command.kind === 'endSampling') return this.#endSampling();
      return command.kind === 'startRecovery'
        ? this.#start(command.requestId, command.job)
        : this.#cancel(recoveryKey(command.requestId), command.router);
    });
    this.#commands = outcome.catch(() => {}).then(this.#options.changed);
    return outcome;
  }

  /** Runs `work` while no job uses the volume. Running jobs are interrupted, and the control plane sends them again. */
  whileIdle(work: () => Promise<void>): Promise<void> {
    const outcome = this.#commands.then(async () => {
      const keys = [...this.#store.entries.keys()];
      const stopped = await Promise.all(keys.map((key) => this.#stop(key, 'the volume was being moved')));
      if (stopped.includes(false)) throw new Error('a restore or a proof on the volume did not stop');
      return work();
    });
    this.#commands = outcome.catch(() => {});
    return outcome;
  }

  #endSampling(): Promise<CommandOutcome> {
    return this.#options.endSampling().then(
      () => done(),
      (error: unknown) => ({ ...refusal(error), class: 'transient' }),
    );
  }

  #start(requestId: string, job: RecoveryJob): CommandOutcome {
    const key = recoveryKey(requestId);
    const known = this.#store.entries.get(key);
    if (!this.#runner.accepts(key)) return done();
    if ('directory' in job && this.#hasDirectory(job.directory))
      return refusedHere('DirectoryExists', `data directory ${job.directory} already exists`, 'permanent');
    const stage = FIRST_STAGES[job.kind] ?? 'files';
    const entry: Entry = {
      shortages: (known?.shortages ?? 0) + (known?.report.outOfMemory ? 1 : 0),
      report: {
        requestId,
        kind: reportedKind(job),
        ...('directory' in job && { directory: job.directory }),
        state: 'running',
        stage,
        message: STAGES[stage],
        doneBytes: 0,
        totalBytes: 0,
      },
      ...('from' in job && { copy: known?.copy ?? firstRecord(job, key) }),
    };
    this.#store.save(entry);
    void this.#runner.run(key, (abort) => this.#execute(key, entry, job, abort)).then(this.#options.changed);
    return done();
  }

  async #cancel(key: string, router: RouterAccess | undefined): Promise<CommandOutcome> {
    const { config, data } = this.#options;
    const entry = this.#store.entries.get(key);
    if (entry === undefined) return done();
    if (!(await this.#stop(key, 'cancelled')))
      return refusedHere('JobStopping', 'the job is still stopping', 'transient');
    const { state, directory } = entry.report;
    if (state !== 'succeeded' && entry.copy && !(await endAttempt(liveDatabase(config, router), entry.copy)))
      return refusedHere(
        'NotWritablePrimary',
        `the copies ${entry.copy.temporary} are not removed yet, which needs a primary`,
        'transient',
      );
    if (state === 'succeeded' && directory !== undefined && config()?.data?.directory !== directory) {
      await whileRemoving(this.#volume.folder, discardDirectory(this.#volume, directory));
      data.refresh();
    }
    this.#store.forget(key);
    return done();
  }

  /** Never rejects. The final report appears after the cleanup, so that a repeated job starts on an empty directory. */
  async #execute(key: string, entry: Entry, job: RecoveryJob, abort: AbortController): Promise<Entry | null> {
    const { changed, log, config, data, jobs, load } = this.#options;
    let directory: string | undefined;
    const ended = new AbortController();
    if (job.kind === 'proof') await load.takeTurn(ended.signal, abort.signal);
    load.runningJobs++;
    const stopWatching = watchJob({
      report: () => entry.report,
      directory: () => (['check', 'replaced', 'reverted'].includes(job.kind) ? undefined : directory),
      changed,
      abort,
    });
    let report: RecoveryReport;
    try {
      const onVolume = this.#workPath(key);
      directory = job.kind === 'check' ? await temporaryDirectory('check').catch(() => onVolume) : onVolume;
      const context = await abortable(this.#context(directory, entry, job, abort.signal), abort.signal);
      const result = await untilStalled(
        context,
        () => entry.report,
        async (watched) => this.#perform(watched, entry, await withResolvedSources(job, watched.signal)),
      );
      report = { ...entry.report, ...result, state: 'succeeded', doneBytes: 0, totalBytes: 0 };
      if ('directory' in job) abort.signal.throwIfAborted();
      // The report is saved first, so that after a crash no directory is without its job.
      this.#store.write({ ...entry, report });
      if ('directory' in job) {
        setAsideDirectory(this.#volume, dataPathOf(context), job.directory);
        entry.report = report;
        data.refresh();
      }
    } catch (error) {
      const cause: unknown = abort.signal.aborted ? abort.signal.reason : error;
      const text = cause instanceof Error ? cause.message : String(cause);
      const message = new Redactor().add(job).add(config()).message(text);
      report = {
        ...entry.report,
        state: 'failed',
        fault: faultOf(cause),
        cause: restoreCauseOf(cause),
        message,
      };
      // The next attempt gets smaller buffers.
      if (cause instanceof MemoryShortage)
        report = { ...report, outOfMemory: true, fault: isSmall(entry.budget ?? 0) ? 'member' : 'transient' };
      if (cause instanceof SpaceShortage) report = { ...report, replayBytes: cause.replayBytes };
      if (!jobs.signal.aborted)
        log.warn('recovery failed', { request: report.requestId, stage: report.stage, error: message });
      const { aborted } = abort.signal;
      // Work that was given up may still be running.
      abort.abort();
      if (entry.copy && 'from' in job && !aborted)
        await endAttempt(liveDatabase(config, job.cluster?.router), entry.copy, { keepCommitted: true });
    }
    stopWatching();
    load.runningJobs--;
    ended.abort();
    if (directory !== undefined) await remove(directory).catch(() => {});
    entry.report = report;
    return report.state === 'failed' && !jobs.signal.aborted ? entry : null;
  }

  async #context(
    directory: string,
    entry: Entry,
    job: RecoveryJob,
    signal: AbortSignal,
  ): Promise<RecoveryContext> {
    const { inventory, config, mongod, restic } = this.#options;
    const service = this.#options.service();
    if (!service?.version) throw new RecoveryFailure('transient', 'the member has not been deployed');
    const owner = inventory.volume(service.volumeId)?.owner ?? service.owner;
    if (!sameOwner(owner, service.owner))
      throw new RecoveryFailure('member', 'the volume belongs to another member');
    const tools = { restic: await restic(), mongod: await mongod(service.version) };
    signal.throwIfAborted();
    await remove(dataPathOf({ directory }));
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const options = Object.fromEntries(flattenConfig(config()?.userConfig ?? {}));
    let [activity, retried] = [entry.report.message, ''];
    const show = (change: Partial<RecoveryReport> = {}): void => {
      if (!signal.aborted) entry.report = { ...entry.report, ...change, message: activity + retried };
    };
    return {
      directory,
      ...tools,
      version: service.version,
      memory: () => {
        entry.budget = memoryBudget(this.#options.load.runningJobs * 4 ** (entry.shortages ?? 0));
        return entry.budget;
      },
      environment: service.environment,
      options: 'source' in job ? withLayoutOf(options, job.source) : options,
      signal,
      progress: (stage, doneBytes = 0, totalBytes = 0, message = STAGES[stage]) => {
        activity = message;
        show({ stage, doneBytes, totalBytes });
      },
      measures: new Set(),
      members: this.#options.members,
      retrying: (error) => {
        retried = error === null ? '' : ` (retrying after: ${new Redactor().add(job).message(error)})`;
        show();
      },
      warn: (message) => {
        const warnings = [...new Set([...(entry.report.warnings ?? []), message])].slice(0, MAX_WARNINGS);
        entry.report = { ...entry.report, warnings };
      },
      swapped: (swap) => {
        entry.report = { ...entry.report, swap };
      },
      omitted: (omissions) => {
        if (Object.values(omissions.totals).some((total) => total > 0))
          entry.report = { ...entry.report, omissions };
      },
      logExit: (lines) => {
        const redactor = new Redactor().add(job).add(config());
        this.#options.log.warn('a temporary mongod exited', {
          request: entry.report.requestId,
          lastLines: lines.map((line) => redactor.message(line)),
        });
      },
      downloaded: ({ bytes = 0, fallbacks = [] }) => {
        const before = entry.report.download ?? { bytes: 0, fallbacks: [] };
        const all = [...new Set([...before.fallbacks, ...fallbacks])].slice(0, MAX_WARNINGS);
        show({ download: { bytes: before.bytes + bytes, fallbacks: all } });
      },
    };
  }

  async #perform(
    context: RecoveryContext,
    entry: Entry,
    job: RecoveryJob,
  ): Promise<
    Pick<
      RecoveryReport,
      | 'message'
      | 'position'
      | 'oplogFile'
      | 'replay'
      | 'unfinishedIndexes'
      | 'altered'
      | 'transformed'
      | 'rehearsal'
      | 'replayBytes'
      | 'proof'
      | 'revert'
    >
  > {
    if (job.kind === 'directory') {
      const warning = await outsideWarning(this.#volume.data);
      if (warning !== null) context.warn(warning);
      return { ...(await prepareDirectory(context, job)), message: 'the data directory is prepared' };
    }
    if (job.kind === 'seed')
      return {
        oplogFile: await prepareSeed(context, job, this.#options.config),
        message: 'the files are ready',
      };
    if (job.kind === 'check')
      return { replayBytes: await checkSource(context, job), message: 'the snapshot is readable' };
    if (job.kind === 'proof') {
      const verdict = await proveSnapshot(context, job);
      const message = new Redactor().add(job).add(this.#options.config()).message(verdict.message);
      return { message, proof: { ...verdict, message } };
    }
    if (job.kind === 'rehearsal') {
      const { config, installMongod: install } = this.#options;
      const rehearsal = await runRehearsal(context, job, { config, install });
      return { message: rehearsal.report.message, rehearsal };
    }
    if (job.kind === 'revert' || job.kind === 'reverted') {
      const { requestId } = entry.report;
      const run = {
        context,
        key: recoveryKey(requestId),
        live: liveDatabase(this.#options.config, undefined),
        keepExamples: (list: readonly RevertExample[]) => {
          this.#examples = { requestId, list };
        },
      };
      return job.kind === 'revert' ? revertWrites(run, job) : endRevert(run, job);
    }
    const message = await restoreCollections(context, job, {
      live: liveDatabase(this.#options.config, job.cluster?.router),
      record: () => entry.copy as CopyRecord,
      save: (copy) => {
        context.signal.throwIfAborted();
        entry.copy = copy;
        this.#store.write(entry);
      },
    });
    return { message };
  }

  /** Call before the member switches to this directory, which no cancellation may delete from then on. */
  switching(directory: number | undefined): void {
    for (const [key, { report }] of this.#store.entries) {
      const prepared = directory !== undefined && report.directory === directory;
      if (prepared || ['collection', 'rehearsal', 'proof'].includes(report.kind))
        void this.#runner.abort(key, 'the member switched its data directory');
      if (prepared) this.#store.forget(key);
    }
  }
}
