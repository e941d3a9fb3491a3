/** Runs scans in the background while someone asks for them, and keeps the latest ones for further searches. */

import { hash } from 'node:crypto';
import { HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { SearchResult } from '../../protocol/oplogSearch.ts';
import { storageLocation } from '../../protocol/storage.ts';
import type { StorageCommand } from '../../protocol/storageCommands.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { whileProgressing } from '../../system/progress.ts';
import type { WorkGroup } from '../../system/work.ts';
import { type StorageFiles, withReadProgress } from '../storage/files.ts';
import { Scan } from './scan.ts';
import { Tally } from './tally.ts';

const ANSWER_WITHIN: Millis = 2 * SECOND;
const PAUSE_AFTER: Millis = 30 * SECOND;
const STALL_LIMIT: Millis = 5 * MINUTE;
const KEPT_FOR: Millis = HOUR;
const [MAX_RUNNING, MAX_PAUSED] = [2, 4];

type Command = Extract<StorageCommand, { readonly kind: 'searchOplog' }>;
type WithFiles = (signal: AbortSignal, work: (files: StorageFiles) => Promise<void>) => Promise<void>;

interface Search {
  readonly source: string;
  readonly scan: Scan | Tally;
  paused?: boolean;
  timer?: NodeJS.Timeout;
  running?: { readonly ended: Promise<void>; readonly stop: AbortController } | undefined;
  /** For the next request. */
  readonly errors: unknown[];
}

export class OplogSearches {
  /** The cached searches, with the most recently used last. */
  readonly #searches = new Set<Search>();
  readonly #work: WorkGroup;

  constructor(work: WorkGroup) {
    this.#work = work;
  }

  #pause(search: Search): void {
    search.paused = true;
    search.running?.stop.abort();
    search.errors.length = 0;
    search.timer = setTimeout(() => this.#forget(search), KEPT_FOR).unref();
    for (const old of [...this.#searches].filter(({ paused }) => paused).slice(0, -MAX_PAUSED))
      this.#forget(old);
  }

  #forget(search: Search): void {
    clearTimeout(search.timer);
    this.#searches.delete(search);
  }

  #searchFor(command: Command): Search {
    const { storage, replicaSets, continuous, snapshots: { password } = {} } = command;
    // Results go only to those who could read the oplog themselves.
    const source = hash(
      'sha256',
      JSON.stringify([storageLocation(storage), replicaSets, continuous, password?.reveal()]),
    );
    const search: Search = [...this.#searches].findLast(
      (each) => each.source === source && each.scan.serves(command),
    ) ?? {
      source,
      scan: new (command.tally ? Tally : Scan)(command, password),
      errors: [],
    };
    this.#forget(search);
    this.#searches.add(search);
    search.paused = false;
    search.timer = setTimeout(() => this.#pause(search), PAUSE_AFTER).unref();
    return search;
  }

  #start(search: Search, until: Millis, withFiles: WithFiles): void {
    const stop = new AbortController();
    const read = (signal: AbortSignal): Promise<void> =>
      whileProgressing(
        { what: 'reading the oplog', limit: STALL_LIMIT, signal: AbortSignal.any([signal, stop.signal]) },
        (progress) =>
          withFiles(progress.signal, (files) =>
            search.scan.read(withReadProgress(files, progress.advance), until, progress),
          ),
      );
    const ended = this.#work
      .run('oplog search', read)
      .catch((error: unknown) => stop.signal.aborted || search.errors.push(error))
      .then(() => {
        search.running = undefined;
      });
    search.running = { ended, stop };
  }

  async answer(command: Command, withFiles: WithFiles): Promise<SearchResult> {
    const search = this.#searchFor(command);
    if (search.errors.length === 0 && !search.scan.hasRead(command.until)) {
      const hasRoom = [...this.#searches].filter(({ running }) => running).length < MAX_RUNNING;
      if (search.running === undefined && hasRoom) this.#start(search, command.until, withFiles);
      if (search.running) await bounded(systemClock, search.running.ended, ANSWER_WITHIN).catch(() => {});
    }
    if (search.errors.length > 0) throw search.errors.pop();
    const result = search.scan.result(command);
    if (result.done && search.scan instanceof Scan) search.scan.reopen();
    return result;
  }
}
