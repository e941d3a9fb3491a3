/** Takes a snapshot: prepares the repository, has the member's files copied, and writes the metadata. */

import { realpath } from 'node:fs/promises';
import { REPOSITORY, type Restic, runRestic } from '../../../../backup/snapshots/cli.ts';
import { readSnapshotMetadata, writeSnapshotMetadata } from '../../../../backup/snapshots/metadata.ts';
import { WRONG_PASSWORD } from '../../../../backup/snapshots/method.ts';
import { forget, hasFailed, prepareRepository } from '../../../../backup/snapshots/repository.ts';
import { archivedText, sampleArchived } from '../../../../backup/storage/coldStorage.ts';
import { listFiles, type StorageFiles } from '../../../../backup/storage/files.ts';
import { withStorage } from '../../../../backup/stored/run.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { SnapshotJob, SnapshotMetadata } from '../../../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { removeRecordFile } from '../../databaseSettings/record.ts';
import type { JobResult } from '../queue/queue.ts';
import { ArchiveLag } from './archiveLag.ts';
import { requireComplete, type SnapshotContents, storedContents } from './catalog.ts';
import { type SnapshotContext, type SnapshotMember, unlessCancelled } from './context.ts';
import { Copier, FIRST_PASS } from './copier.ts';
import { removeAnchors, storableParts } from './files.ts';
import { Passes } from './passes.ts';
import { SourceMember } from './source.ts';
import { unlock } from './underLock.ts';

const STORAGE_LIMIT: Millis = MINUTE;
const CLEANUP_LIMIT: Millis = 20 * SECOND;

export const takeSnapshot = (context: SnapshotContext, job: SnapshotJob): Promise<JobResult> =>
  unlessCancelled(context, async (signal) => {
    const snapshot = new Snapshot(context, job, signal);
    try {
      return await snapshot.take();
    } catch (error) {
      throw hasFailed(error, 'wrongPassword') ? new Error(WRONG_PASSWORD) : error;
    } finally {
      await snapshot.cleanUp();
    }
  });

class Snapshot {
  readonly #context: SnapshotContext;
  readonly #member: SnapshotMember;
  readonly #job: SnapshotJob;
  readonly #signal: AbortSignal;
  readonly #source: SourceMember;
  readonly #passes: Passes;
  readonly #archiveLag: ArchiveLag;
  readonly #ended = new AbortController();
  /** The restic snapshots to forget in the end. */
  #leftovers: { readonly restic: Restic; readonly tags: readonly string[] } | null = null;

  constructor(context: SnapshotContext, job: SnapshotJob, signal: AbortSignal) {
    this.#context = context;
    this.#member = context.member;
    this.#job = job;
    this.#signal = signal;
    this.#archiveLag = new ArchiveLag(context.archives);
    // A locked member cannot see the archive advance, and must not wait for it.
    const yields = (): boolean => this.#archiveLag.needsLink && !this.#member.lock.pending;
    this.#passes = new Passes(context, { rate: job.maxUploadRate, yields });
    this.#source = new SourceMember(context, job, this.#passes, signal);
  }

  async take(): Promise<SnapshotMetadata> {
    const { name, repository, source } = this.#job;
    const { request, sentAfter } = this.#context.entry();
    this.#passes.report('looking for restic, and installing it if necessary');
    const build = await this.#member.restic();
    const restic = { ...repository, build, workDirectory: this.#member.workDirectory };
    if (sentAfter !== undefined) return this.#recover(restic);
    this.#context.save({ sentAfter: '', request: { ...request, name } });
    const path = await realpath(this.#member.dataPath());
    await storableParts(path);
    if (await this.#source.server.isLocked()) throw new Error('the member is already under fsyncLock');
    await this.#source.endSampling();
    void this.#archiveLag.watch((work) => this.#source.server.withMember(work), this.#ended.signal);
    const copier = new Copier({
      member: this.#member,
      job: this.#job,
      source: this.#source,
      passes: this.#passes,
      signal: this.#signal,
      restic,
      path,
      // `restic forget` would lock the repository against the other parts.
      reject: (id) => this.#withFiles((files) => files.remove(`${REPOSITORY}/snapshots/${id}`)),
    });
    await copier.flush();
    await this.#prepare(restic);
    this.#leftovers = { restic, tags: [name] };
    const catalog = await this.#source.catalog();
    const { lastWrite, settings, contents, ...copy } = await copier.copy();
    const readContents = (): Promise<SnapshotContents> =>
      this.#passes.read('comparing the snapshot with the catalog', { restic, signal: this.#signal }, (read) =>
        storedContents(read, copy.id),
      );
    await requireComplete(contents ?? (await readContents()), catalog, () => this.#source.catalog());
    const metadata: SnapshotMetadata = {
      ...copy,
      addedBytes: this.#passes.addedBytes,
      name,
      path,
      lastWrite: { seconds: lastWrite.ts.t, increment: lastWrite.ts.i, term: lastWrite.t },
      replicaSet: this.#source.config.replicaSet,
      member: this.#source.config.member,
      source,
      ...(settings && { settings }),
      startedAt: request.startedAt,
      finishedAt: Date.now(),
    };
    this.#signal.throwIfAborted();
    // From here on the metadata may exist, even if writing it fails.
    this.#leftovers = copy.rounds ? { restic, tags: [name, FIRST_PASS] } : null;
    if (this.#job.part === undefined)
      await this.#withFiles((files) => writeSnapshotMetadata(files, metadata));
    // Its lag is expected only while the job runs.
    if (copy.method === 'twoPass') await this.#source.catchUp().catch(() => {});
    return metadata;
  }

  /** Best effort: deleting the Backup removes whatever remains. */
  async cleanUp(): Promise<void> {
    this.#ended.abort();
    this.#source.server.close();
    for (const remove of [removeRecordFile, removeAnchors])
      await remove(this.#member.dataPath()).catch(() => {});
    // restic would lock the repository against the other parts.
    if (this.#leftovers === null || this.#job.part === 'later') return;
    const { restic, tags } = this.#leftovers;
    await forget(restic, tags, this.#cleanUpSignal()).catch(() => {});
  }

  #cleanUpSignal(): AbortSignal {
    return AbortSignal.any([this.#context.signal, AbortSignal.timeout(CLEANUP_LIMIT)]);
  }

  /** The previous agent stopped during this job. */
  async #recover(restic: Restic): Promise<SnapshotMetadata> {
    const { name } = this.#job;
    await unlock(this.#member);
    this.#source.reportUnlocked();
    // Only this host can tell that the lock of its killed restic is stale.
    await runRestic(restic, ['unlock'], { signal: this.#cleanUpSignal() }).catch(() => {});
    const metadata = await this.#withFiles((files) => readSnapshotMetadata(files, name));
    this.#leftovers = { restic, tags: metadata === null ? [name] : [name, FIRST_PASS] };
    if (metadata === null) throw new Error('the agent restarted during the snapshot');
    return metadata;
  }

  async #prepare(restic: Restic): Promise<void> {
    if (this.#job.part === 'later') return;
    this.#passes.report('checking the repository');
    if (this.#job.readData) await this.#refuseArchived();
    await prepareRepository(restic, this.#job, this.#passes.reporting(this.#signal));
  }

  /** The new snapshot would depend on the archived files, or a repair would drop them from the index. */
  async #refuseArchived(): Promise<void> {
    const { storage } = this.#job.repository;
    if (storage.type !== 's3' && storage.type !== 'azure') return;
    const archived = await withStorage(storage, this.#signal, async (files) =>
      sampleArchived(files, await listFiles(files, `${REPOSITORY}/`)),
    );
    if (archived !== undefined) throw new Error(archivedText(archived));
  }

  #withFiles<T>(work: (files: StorageFiles) => Promise<T>): Promise<T> {
    return withStorage(this.#job.repository.storage, this.#context.signal, (files) =>
      bounded(systemClock, work(files), STORAGE_LIMIT),
    );
  }
}
