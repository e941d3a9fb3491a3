/** Keeps the records of jobs across restarts of the agent, in one JSON file for each job. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolder, PRIVATE, readJson, removeQuietly, type Synced, writeJson } from '../../system/files.ts';

/** The files of one family of jobs. Earlier releases have written them, so their names and contents are fixed. */
export interface JobFormat<Entry> {
  readonly idOf: (entry: Entry) => string;
  /** Returns the name without `.json`. */
  readonly fileName: (id: string) => string;
  /** Gets null for a file that is not JSON, and returns null to skip the file. */
  readonly parse: (stored: Entry | null, path: string) => Entry | null;
  /** Returns null for a job that is kept only in memory. */
  readonly serialize: (entry: Entry) => unknown;
  readonly mode?: number;
  readonly synced?: (entry: Entry) => Synced;
}

export interface JobStore<Entry> {
  /** The jobs by id. Progress is set here directly, because it need not survive a restart. */
  readonly entries: Map<string, Entry>;
  /** Reads the jobs of earlier agents. */
  load(): void;
  /** Writes the file, but leaves `entries` as it is. */
  write(entry: Entry): void;
  save(entry: Entry): void;
  forget(id: string): void;
}

export const digestOf = (id: string, length: number): string =>
  createHash('sha256').update(id).digest('hex').slice(0, length);

/** The directory is created with the first file. */
export function jobStore<Entry>(directory: string, format: JobFormat<Entry>): JobStore<Entry> {
  const entries = new Map<string, Entry>();
  const pathOf = (id: string): string => join(directory, `${format.fileName(id)}.json`);
  const write = (entry: Entry): void => {
    const stored = format.serialize(entry);
    if (stored === null) return;
    makeFolder(directory);
    writeJson(pathOf(format.idOf(entry)), stored, format.mode ?? PRIVATE, format.synced?.(entry));
  };
  return {
    entries,
    load: () => {
      const names = existsSync(directory) ? readdirSync(directory) : [];
      for (const path of names
        .filter((name) => name.endsWith('.json'))
        .map((name) => join(directory, name))) {
        const entry = format.parse(readJson(path) as Entry | null, path);
        if (entry !== null) entries.set(format.idOf(entry), entry);
      }
    },
    write,
    save: (entry) => {
      write(entry);
      entries.set(format.idOf(entry), entry);
    },
    forget: (id) => {
      entries.delete(id);
      removeQuietly(pathOf(id));
    },
  };
}

/** Names a recovery job's files and collections. */
export const recoveryKey = (requestId: string): string => digestOf(requestId, 16);
