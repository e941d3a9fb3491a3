/**
 * Reduces the preserved data of members that a forced reconfiguration has left out to the writes that only they have. Until that has
 * succeeded, and while the database may still need another copy, the whole directory stays.
 */

import { existsSync, readdirSync, readFileSync, statfsSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { BSON } from 'mongodb';
import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { type Bytes, HOUR, type Millis } from '../../../base/units.ts';
import type { DataFork } from '../../../protocol/fork.ts';
import type { PreservedFiles } from '../../../protocol/integrity.ts';
import { makeFolder } from '../../../system/files.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { listPreserved, NOTE_FILE, preserveIn, writeNote } from '../../core/host/preserved.ts';
import type { Layout } from '../../core/layout.ts';
import { editOffline } from '../../jobs/offlineEdit.ts';
import { Unextractable } from './changes.ts';
import { extractWrites } from './extract.ts';
import type { Summary } from './writes.ts';

const RETRY_INTERVAL: Millis = HOUR;
const CACHE_GB = 0.25;

interface Options {
  readonly layout: Layout;
  readonly work: WorkGroup;
  readonly log: Log;
  readonly mongod: (version: string) => Promise<string>;
  /** The member is on this host, and has not finished copying the data again. */
  readonly isSyncing: (files: PreservedFiles) => boolean;
  readonly changed: () => void;
}

/** The options that decide the layout of the data files. mongod refuses to open the files with other values. */
function layoutOptions(dataPath: string): Record<string, unknown> {
  const { options } = BSON.deserialize(readFileSync(join(dataPath, 'storage.bson')))['storage'];
  const { directoryPerDB = false, directoryForIndexes = false } = options;
  return { storage: { directoryPerDB, wiredTiger: { engineConfig: { directoryForIndexes } } } };
}

function hasRoomForCopy(path: string): boolean {
  const size: Bytes = readdirSync(path, { recursive: true, encoding: 'utf8' }).reduce(
    (sum, name) => sum + statSync(join(path, name)).size,
    0,
  );
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize > size;
}

export class AbandonedData {
  readonly #options: Options;
  /** When each failed extraction is tried again, by path. */
  readonly #retries = new Map<string, Millis>();
  #isRunning = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Starts the next extraction or deletion, for one directory at a time. */
  look(preserved: readonly PreservedFiles[]): void {
    const { work, isSyncing, changed } = this.#options;
    if (this.#isRunning || work.signal.aborted) return;
    const isDue = (files: PreservedFiles): boolean =>
      files.extracted
        ? !isSyncing(files) || !hasRoomForCopy(files.path)
        : files.fork !== undefined && (this.#retries.get(files.path) ?? 0) <= performance.now();
    const files = preserved.find(isDue);
    if (files === undefined) return;
    this.#isRunning = true;
    work.start('abandoned writes', async (signal) => {
      const { fork } = files;
      try {
        await (fork === undefined ? this.#delete(files) : this.#extract(files, fork, signal));
      } finally {
        this.#isRunning = false;
      }
      changed();
    });
  }

  /** Deletes a preserved directory. The note goes last, so that an interrupted deletion is repeated. */
  async #delete({ path }: PreservedFiles): Promise<void> {
    for (const name of readdirSync(path).filter((each) => each !== NOTE_FILE))
      await rm(join(path, name), { recursive: true });
    await rm(path, { recursive: true });
  }

  async #extract(files: PreservedFiles, fork: DataFork, signal: AbortSignal): Promise<void> {
    const { fork: _fork, error: _error, ...note } = files;
    try {
      await this.#saveWrites(files, fork, signal);
      writeNote({ ...note, extracted: true });
    } catch (failure) {
      if (signal.aborted) return;
      const error = asBelayError(failure).message;
      this.#options.log.warn('cannot extract the abandoned writes; the data is kept', {
        path: files.path,
        error,
      });
      this.#retries.set(files.path, performance.now() + RETRY_INTERVAL);
      writeNote({ ...(failure instanceof Unextractable ? note : files), error });
    }
  }

  async #saveWrites(files: PreservedFiles, { ends, version }: DataFork, signal: AbortSignal): Promise<void> {
    const { layout, mongod } = this.#options;
    const { path, clusterUid, member, at } = files;
    const isResult = (other: PreservedFiles): boolean =>
      other.kind === 'abandoned' && other.member === member && other.at === at;
    if (listPreserved(layout).some(isResult)) return;
    if (!existsSync(join(path, 'WiredTiger.turtle'))) throw new Unextractable('it has no data files');
    // With `directoryPerDB`, no database can have this name.
    const staging = join(path, 'belay.abandoned');
    await rm(staging, { recursive: true, force: true });
    makeFolder(staging);
    let summary = null as Summary | null;
    const edit = {
      member: { version, userConfig: layoutOptions(path), cacheGb: CACHE_GB },
      mongod: await mongod(version),
      dataPath: path,
      isPreserved: true,
      directory: join(layout.root, 'abandoned'),
      parameters: { recoverFromOplogAsStandalone: true },
      signal,
    };
    await editOffline(edit, async (server, advance) => {
      summary = await extractWrites(server, ends, staging, advance);
    });
    if (summary !== null)
      preserveIn(dirname(path), staging, { kind: 'abandoned', clusterUid, member, at, ...summary });
  }
}
