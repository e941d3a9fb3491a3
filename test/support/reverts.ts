/** Runs the agent's reverts on plain servers. A standalone gets a copy of the data from before the mistake. */
import { randomBytes } from 'node:crypto';
import { type Document, type MongoClient, Timestamp } from 'mongodb';
import type { Live } from '../../src/agent/features/snapshotRestore/collections/live.ts';
import { endRevert, revertWrites } from '../../src/agent/features/snapshotRestore/revert/job.ts';
import { recoveryKey } from '../../src/agent/jobs/store.ts';
import { formatPosition, timestampOf } from '../../src/base/oplogPosition.ts';
import { rawDocuments } from '../../src/collections/cursor.ts';
import { namesIn } from '../../src/collections/liveCatalog.ts';
import { readEntries } from '../../src/collections/oplog/live.ts';
import { insertOf } from '../../src/collections/write.ts';
import { oplogEdge } from '../../src/driver/oplog.ts';
import type { Revert } from '../../src/model/kinds/revert.ts';

export interface Servers {
  readonly live: MongoClient;
  readonly scratch: MongoClient;
}

const lastWrite = async (client: MongoClient): Promise<bigint> =>
  (await oplogEdge(client, 'newest'))!.ts.toBigInt();

/** Each document in hex, so that a comparison sees types and the order of fields. */
export const exactContents = async (client: MongoClient, db: string, find: string): Promise<string[]> =>
  (await rawDocuments(client.db(db), { find, sort: { _id: 1 } })).map(({ bytes }) => bytes.toString('hex'));

export class Mistake {
  readonly warnings: string[] = [];
  readonly requestId = randomBytes(8).toString('hex');
  examples: readonly Document[] = [];
  readonly #servers: Servers;
  readonly #db: string;
  readonly #copies = new Map<string, { options: Document; indexes: Document[]; documents: Buffer[] }>();
  #last = 0n;
  #until = '';

  constructor(servers: Servers, db: string) {
    this.#servers = servers;
    this.#db = db;
  }

  /** No write may be in progress when it begins. */
  async make(writes: () => Promise<unknown>): Promise<this> {
    const { live } = this.#servers;
    const db = live.db(this.#db);
    for (const { name, options = {}, type } of await db.listCollections({}, { nameOnly: false }).toArray()) {
      if (name.startsWith('system.')) continue;
      const documents = (await rawDocuments(db, { find: name })).map(({ bytes }) => bytes);
      const indexes = type === 'collection' ? await db.collection(name).indexes() : [];
      this.#copies.set(name, { options, documents, indexes: indexes.filter(({ name }) => name !== '_id_') });
    }
    this.#last = await lastWrite(live);
    await writes();
    this.#until = formatPosition((await lastWrite(live)) + 1n);
    return this;
  }

  async #recover(): Promise<void> {
    const db = this.#servers.scratch.db(this.#db);
    await db.dropDatabase();
    await this.#servers.scratch.db('local').dropCollection('belay.changes');
    for (const [name, { options, indexes, documents }] of this.#copies) {
      await db.createCollection(name, options);
      if (indexes.length > 0) await db.command({ createIndexes: name, indexes });
      const isLarge = documents.some(({ length }) => length > 100_000);
      for (const batch of isLarge ? documents.map((each) => [each]) : documents.length > 0 ? [documents] : [])
        await db.command({ insert: name, ...insertOf(batch), bypassDocumentValidation: true });
    }
  }

  /** With `transactions`, the job ends after that many, like a killed agent. */
  #run(requestId: string, transactions = Number.POSITIVE_INFINITY) {
    const abort = new AbortController();
    let left = transactions;
    const context = {
      measures: new Set(),
      signal: abort.signal,
      warn: (message: string) => void this.warnings.push(message),
      progress: (_stage: string, _done: number, _total: number, message = '') => {
        if (message.endsWith('done)') && --left <= 0) abort.abort(new Error('killed'));
        abort.signal.throwIfAborted();
      },
    };
    return {
      context: context as never,
      key: recoveryKey(requestId),
      live: ((_, work) => work(this.#servers.live)) as Live,
      keepExamples: (examples: readonly Document[]) => {
        this.examples = examples;
      },
    };
  }

  revert(
    revert: Revert = {},
    { namespaces = [`${this.#db}.*`], transactions = Number.POSITIVE_INFINITY } = {},
  ) {
    const { live, scratch } = this.#servers;
    const job = { kind: 'revert', source: {}, namespaces, revert: { until: this.#until, ...revert } };
    return revertWrites(this.#run(this.requestId, transactions), job as never, {
      recover: async (_context, _target, _namespaces, work) => {
        await this.#recover();
        return work({
          client: scratch,
          last: { ts: this.#last, term: 1n },
          namesIn: (db) => namesIn(scratch.db(db)),
        });
      },
      async *entries(_reader, _source, range) {
        for await (const entry of readEntries(live, { ts: { $gt: new Timestamp(range.last.ts) } })) {
          if (entry.uint64('ts') >= timestampOf(range) && !range.needsMore?.()) return;
          yield entry;
        }
      },
    });
  }

  end(action: 'undo' | 'drop', by = this.requestId) {
    return endRevert(this.#run(`${by}-${action}`), {
      kind: 'reverted',
      action,
      by,
      namespaces: [`${this.#db}.*`],
    });
  }

  conflicts(): Promise<Document[]> {
    const name = `belay.conflicts.${recoveryKey(this.requestId)}`;
    return this.#servers.live.db(this.#db).collection(name).find({}, { promoteValues: false }).toArray();
  }
}
