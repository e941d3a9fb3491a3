/** A member's PBM requests on disk, one private file each. */
import { createHash } from 'node:crypto';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { decode, reveal } from '../../channel/wire.ts';
import type { PbmJob, PbmRequest } from '../../protocol/pbm.ts';
import { pbmJob } from '../../protocol/pbm.ts';
import { makeFolder, PRIVATE, readJson, removeQuietly, writeJson } from '../../system/files.ts';

const REPORTED = 32;
/** Restores are never forgotten. */
const KEPT = 256;

export interface JournalEntry {
  readonly sequence: number;
  readonly kind: PbmJob['kind'] | null;
  readonly request: PbmRequest;
  /** Null once the request is final, because it can hold storage keys. */
  readonly job: PbmJob | null;
  /** Written before pbm is called: the id of the last command in PBM's queue at that time, or empty. */
  readonly sentAfter?: string;
  /** PBM's id of the backup or restore operation. */
  readonly opid?: string;
  /** The restore uses a corrected copy of the oplog, up to its point in time. */
  readonly corrected?: boolean;
  /** The restore uses a copy of the backup's own oplog files, joined into one. */
  readonly joined?: boolean;
  /** The writes that are too large for PBM have been applied. */
  readonly deferredApplied?: boolean;
  /** The restored documents have passed their check, and the repairs that follow may delete some. */
  readonly documentsChecked?: boolean;
  readonly cancel?: boolean;
  /** The member of a snapshot has its maintenance lock. */
  readonly mayLock?: boolean;
}

export class PbmJournal {
  readonly #directory: string;
  readonly #entries = new Map<string, JournalEntry>();

  constructor(directory: string) {
    this.#directory = directory;
    makeFolder(directory);
    const stored = globSync('*.json', { cwd: directory }).map((file) => {
      const entry = readJson(join(directory, file)) as JournalEntry | null;
      // Skipping it could start a restore a second time.
      if (entry === null) throw new Error(`${join(directory, file)} is damaged`);
      return { ...entry, job: entry.job && decode(pbmJob, entry.job, 'job') };
    });
    for (const entry of stored.sort((a, b) => a.sequence - b.sequence))
      this.#entries.set(entry.request.id, entry);
  }

  /** Oldest first. */
  get entries(): readonly JournalEntry[] {
    return [...this.#entries.values()];
  }

  get requests(): readonly PbmRequest[] {
    return this.entries
      .filter(({ job }, index, all) => job !== null || index >= all.length - REPORTED)
      .map(({ request }) => request);
  }

  get(id: string): JournalEntry | undefined {
    return this.#entries.get(id);
  }

  /** Adds an entry, or moves a known one to the end so that it is reported again. */
  append(entry: Omit<JournalEntry, 'sequence'>): void {
    const numbered = { ...entry, sequence: (this.entries.at(-1)?.sequence ?? 0) + 1 };
    this.save(numbered);
    this.#entries.delete(entry.request.id);
    this.#entries.set(entry.request.id, numbered);
    for (const { job, kind, request } of this.entries.slice(0, -KEPT)) {
      if (job !== null || kind === 'restore') continue;
      removeQuietly(this.#path(request.id));
      this.#entries.delete(request.id);
    }
  }

  save(entry: JournalEntry): void {
    writeJson(this.#path(entry.request.id), reveal(entry), PRIVATE);
    this.#entries.set(entry.request.id, entry);
  }

  /** Progress is not written to disk. */
  setProgress(entry: JournalEntry, progress: Pick<PbmRequest, 'message' | 'progress'>): void {
    this.#entries.set(entry.request.id, { ...entry, request: { ...entry.request, ...progress } });
  }

  #path(id: string): string {
    return join(this.#directory, `${createHash('sha256').update(id).digest('hex').slice(0, 32)}.json`);
  }
}
