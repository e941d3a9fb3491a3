/** Lists the whole archive and merges its segments. This runs beside the uploads, on its own connection to the storage. */
import type { ArchiveKeys } from '../../../backup/archive/keys.ts';
import { MERGE_PERIOD, Merger } from '../../../backup/archive/merge.ts';
import { ArchiveWriter } from '../../../backup/archive/writer.ts';
import { type StorageFiles, withReadProgress } from '../../../backup/storage/files.ts';
import { withStorage } from '../../../backup/stored/run.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { ArchiveGoal } from '../../../protocol/archive.ts';
import { whileProgressing } from '../../../system/progress.ts';

const STALL_LIMIT: Millis = 10 * MINUTE;
/** A merge joins at most this many intervals. */
const MERGED_INTERVALS = 90;
const PASSES_PER_PERIOD = 3;
/** A larger archive is listed less often, so that the requests and the CPU time of a day stop growing with it. */
const SEGMENTS_PER_PASS_INTERVAL = 10_000;

interface Options {
  readonly goal: ArchiveGoal;
  readonly keys: ArchiveKeys;
  /** Called after each listing, also if it has failed. */
  readonly listed: () => void;
  readonly mergeFailed: (error: unknown) => void;
}

export class Housekeeping {
  readonly writer: ArchiveWriter;
  /** The errors of the last listings, up to two, while they fail. */
  listingErrors: readonly unknown[] = [];
  readonly #options: Options;
  readonly #merger: Merger;
  readonly #passInterval: Millis;
  #running: AbortController | null = null;
  /** Null before the first listing after a takeover. */
  #nextPass: Millis | null = null;

  constructor(options: Options) {
    this.#options = options;
    const period = Math.min(MERGE_PERIOD, MERGED_INTERVALS * options.goal.intervalMillis);
    this.#merger = new Merger(options.keys, period);
    this.#passInterval = period / PASSES_PER_PERIOD;
    this.writer = new ArchiveWriter(options.keys, this.#merger, {
      checksumsWrites: options.goal.storage.type === 's3',
    });
  }

  /** Starts a listing if the writer needs one, and a merge with it if that is due. */
  startIfDue(): void {
    // The previous uploader may just have merged segments, whose parts must outlast the listings that are running.
    this.#nextPass ??= performance.now() + this.#passInterval;
    const merges = performance.now() >= this.#nextPass;
    if (this.#running !== null || (this.writer.isComplete && !merges)) return;
    const running = new AbortController();
    this.#running = running;
    void this.#run(merges, running.signal).finally(() => {
      if (this.#running === running) this.#running = null;
    });
  }

  /** Interrupts the work, and closes its connection. */
  stop(): void {
    this.#running?.abort();
    this.#running = null;
    this.#nextPass = null;
    this.listingErrors = [];
  }

  async #run(merges: boolean, stopped: AbortSignal): Promise<void> {
    const { goal, listed, mergeFailed } = this.#options;
    let segmentCount: number | undefined;
    const work = async (files: StorageFiles): Promise<void> => {
      const segments = await this.writer.listAll(files);
      segmentCount = segments.length;
      this.listingErrors = [];
      listed();
      const foundDamage = merges && (await this.#merger.pass(files, segments));
      if (foundDamage) await this.writer.listAll(files).then(listed);
    };
    const limit = { what: 'listing or merging the archive', limit: STALL_LIMIT, signal: stopped };
    try {
      await whileProgressing(limit, ({ signal, advance }) =>
        withStorage(goal.storage, signal, (files) => work(withReadProgress(files, advance))),
      );
    } catch (error) {
      if (stopped.aborted) return;
      if (segmentCount === undefined) {
        this.listingErrors = [...this.listingErrors.slice(-1), error];
        return listed();
      }
      mergeFailed(error);
    }
    const pause = this.#passInterval * Math.max(1, (segmentCount ?? 0) / SEGMENTS_PER_PASS_INTERVAL);
    if (merges && !stopped.aborted) this.#nextPass = performance.now() + pause;
  }
}
