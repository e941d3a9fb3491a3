/** Measures the entries that await their upload. An estimate from the oplog's period would miss a burst of writes. */
import { type MongoClient, Timestamp } from 'mongodb';
import type { Bytes } from '../../../../base/units.ts';
import { oplogOf, STORAGE_STATS } from '../../../../driver/oplog.ts';
import { LOCAL } from './source.ts';

/** Each entry is read once. A measurement that would read more leaves the rest to the next. */
const MAX_ENTRIES = 250_000;

export class Backlog {
  #counted: { readonly end: Timestamp; readonly bytes: Bytes }[] = [];

  /** The share of the oplog's capacity that follows this timestamp, rounded down to a tenth. */
  async shareAfter(client: MongoClient, ts: bigint): Promise<number> {
    this.#counted = this.#counted.filter(({ end }) => end.toBigInt() > ts);
    const pipeline = [
      { $match: { ts: { $gt: this.#counted.at(-1)?.end ?? new Timestamp(ts) } } },
      { $limit: MAX_ENTRIES },
      { $group: { _id: null, bytes: { $sum: { $bsonSize: '$$ROOT' } }, end: { $max: '$ts' } } },
    ];
    for (const { end, bytes } of await oplogOf(client).aggregate(pipeline, LOCAL).toArray())
      this.#counted.push({ end, bytes });
    const [stats] = await oplogOf(client).aggregate([STORAGE_STATS], LOCAL).toArray();
    const { size = 1, maxSize = 1 } = stats?.['storageStats'] ?? {};
    const total = this.#counted.reduce((sum, { bytes }) => sum + bytes, 0);
    return Math.min(1, Math.floor((10 * total) / Math.max(size, maxSize)) / 10);
  }
}
