/** Samples inserts from the oplog, because the profiler omits their documents. */

import type { MongoClient, Timestamp } from 'mongodb';
import { type Bytes, KIB, type Millis, SECOND } from '../../../../base/units.ts';
import { publicName } from '../../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { timeLimit } from '../../../../driver/command.ts';
import { oplogEdge, oplogOf } from '../../../../driver/oplog.ts';
import { INTERNAL_NAMESPACE } from '../../monitor/slowEntries.ts';
import { digestOf, EXACT_TYPES, type Sample } from './samples.ts';

const READ_LIMIT: Millis = 10 * SECOND;
/** Bounds the cost of one read on a busy member. */
const MAX_OPERATIONS = 1_000;
const MAX_DOCUMENT: Bytes = 64 * KIB;
/** `$out` writes to such a collection, and then renames it. */
const TEMPORARY = /\.tmp\.agg_out\./;

export class InsertSampler {
  readonly #client: MongoClient;
  #readUntil: Timestamp | undefined;

  constructor(client: MongoClient) {
    this.#client = client;
  }

  /** At most `size` of the inserts into these databases since the last call. */
  async next(databases: readonly string[], size: number): Promise<readonly Sample[]> {
    const options = timeLimit(READ_LIMIT);
    const after = this.#readUntil;
    this.#readUntil = (await oplogEdge(this.#client, 'newest', options))?.ts;
    if (after === undefined || databases.length === 0) return [];
    const pipeline = [
      { $match: { ts: { $gt: after, $lte: this.#readUntil } } },
      // A batch or a transaction is one entry.
      { $project: { each: { $cond: [{ $eq: ['$op', 'c'] }, '$o.applyOps', '$$ROOT'] } } },
      { $unwind: '$each' },
      { $limit: MAX_OPERATIONS },
      { $replaceWith: '$each' },
      { $match: { op: 'i', ns: { $nin: [INTERNAL_NAMESPACE, TEMPORARY] } } },
      { $match: { $expr: { $in: [{ $first: { $split: ['$ns', '.'] } }, databases] } } },
      { $project: { ns: 1, o: { $cond: [{ $lte: [{ $bsonSize: '$o' }, MAX_DOCUMENT] }, '$o', null] } } },
      { $sample: { size } },
    ];
    const inserts = await oplogOf(this.#client)
      .aggregate(pipeline, { ...options, ...EXACT_TYPES, enableUtf8Validation: false })
      .toArray();
    return inserts.map(({ ns, o }) => {
      const [database, stored] = splitNamespace(ns);
      const collection = publicName(stored);
      return {
        namespace: `${database}.${collection}`,
        operation: 'insert',
        // The field names of a document can be data.
        shape: '',
        variant: digestOf(`${ns} insert`),
        at: new Date(after.t * SECOND),
        command: o && { insert: collection, documents: [o] },
      };
    });
  }
}
