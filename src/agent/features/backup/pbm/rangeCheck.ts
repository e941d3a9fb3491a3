/** Reads each new oplog chunk in the background, so that the reported ranges are those that a restore can replay. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  checkChunk,
  checkedClusterRanges,
  OPLOG_CHECK_FILE,
  type OplogCheck,
  readOplogCheck,
  withReturnedChunks,
} from '../../../../backup/pbm/breaks.ts';
import { type OplogFile, parseOplogFiles } from '../../../../backup/pbm/layout.ts';
import { waitingPeriod } from '../../../../base/periods.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { PbmInventory } from '../../../../protocol/pbm/contract.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import type { PbmCollections } from './collections.ts';
import type { PbmAccess } from './context.ts';

const PROMPT: Millis = SECOND;
const RETRY: Millis = waitingPeriod(15 * SECOND);
/** New oplog is withheld this long at most, unless it cannot be read. A backlog must not prevent a restore, which checks its own oplog anyway. */
const WITHHOLD_LIMIT: Millis = MINUTE;

/** For one storage location, and only while this member reports the inventory. */
export class RangeCheck {
  readonly storage: string | null;
  readonly #collections: PbmCollections;
  readonly #access: PbmAccess;
  readonly #failed: (error: unknown) => void;
  #check: OplogCheck | null = null;
  #checkedUntil: Millis | null = null;
  #behindSince: Millis | null = null;
  /** After a failed scan, the time up to which the oplog is known to be in the storage. */
  #stuckAt: Millis | null = null;
  #nextScan: Millis = 0;
  #writable = false;

  constructor(
    storage: string | null,
    collections: PbmCollections,
    access: PbmAccess,
    failed: (error: unknown) => void,
  ) {
    this.storage = storage;
    this.#collections = collections;
    this.#access = access;
    this.#failed = failed;
  }

  async apply(inventory: PbmInventory): Promise<PbmInventory> {
    const { ranges, enabled } = inventory.pitr;
    const last = ranges.at(-1);
    if (last === undefined) return inventory;
    // A clone reads its source's folder without ever saving oplog there.
    this.#writable ||= enabled;
    if (last.end !== this.#checkedUntil && Date.now() >= this.#nextScan)
      await Promise.race([this.#scan(last.end, inventory.backups), sleep(PROMPT, undefined, { ref: false })]);
    const withheld = this.#behindSince !== null && Date.now() - this.#behindSince < WITHHOLD_LIMIT;
    const limit = this.#stuckAt ?? (withheld ? this.#checkedUntil : null) ?? last.end;
    const shown = ranges
      .filter(({ start }) => start <= limit)
      .map(({ start, end }) => ({ start, end: Math.min(end, limit) }));
    const pitr =
      this.#check === null
        ? { unchecked: true }
        : checkedClusterRanges({ ...inventory.pitr, ranges: shown }, this.#check);
    return { ...inventory, pitr: { ...inventory.pitr, ...pitr } };
  }

  async #scan(until: Millis, backups: PbmInventory['backups']): Promise<void> {
    this.#nextScan = Number.POSITIVE_INFINITY;
    this.#behindSince ??= Date.now();
    let unread: OplogFile[] | undefined;
    try {
      await this.#access.withStorage(async (files) => {
        // A restore may have pointed PBM at another database's folder since the inventory was read.
        if (storageLocation(await this.#collections.storage()) !== this.storage) return;
        this.#check ??= await readOplogCheck(files);
        if (!this.#writable) return;
        this.#check = await withReturnedChunks(files, this.#check);
        const chunks = parseOplogFiles(await this.#collections.chunkFiles(this.#check.checked));
        unread = chunks.sort((a, b) => a.end_ts.compare(b.end_ts)).toReversed();
        for (const chunk of chunks) {
          this.#check = await checkChunk(files, this.#check, chunk, backups);
          unread.pop();
        }
        // The chunks can begin before the first range, which needs the oplog of every shard.
        const oldest = await this.#collections.oplogStart();
        this.#check = {
          ...this.#check,
          breaks: this.#check.breaks.filter(({ to }) => to >= oldest),
          physicalBreaks: this.#check.physicalBreaks?.filter(({ to }) => to >= oldest),
        };
        if (chunks.length > 0) await files.write(OPLOG_CHECK_FILE, JSON.stringify(this.#check));
      });
      [this.#checkedUntil, this.#behindSince, this.#stuckAt, this.#nextScan] = [until, null, null, 0];
    } catch (error) {
      this.#stuckAt =
        unread?.reduce((time, { start_ts }) => Math.min(time, start_ts.t * SECOND), until) ??
        this.#stuckAt ??
        this.#checkedUntil;
      this.#nextScan = Date.now() + RETRY;
      this.#failed(error);
    }
  }
}
