/** Writes documents and definitions to the target, without decoding the documents. */

import { type Document, type MongoClient, MongoServerError } from 'mongodb';
import { hasConstraint } from '../../collections/collectionKind.ts';
import { inTime } from '../../collections/cursor.ts';
import type { Definition } from '../../collections/definition.ts';
import { type Id, idOf } from '../../collections/ids.ts';
import { BATCH_DOCUMENTS } from '../../collections/limits.ts';
import { splitNamespace } from '../../collections/namespace.ts';
import {
  insertOf,
  keepEmptyTimestamps,
  rawArray,
  storeDocuments,
  type WriteError,
} from '../../collections/write.ts';
import { NAMESPACE_NOT_FOUND } from '../../driver/command.ts';
import { storedIn } from '../buckets.ts';
import type { Checkpoint } from './checkpoint.ts';
import { majorityWrite, refusalCodeOf, TargetRefusal } from './command.ts';

/** The type and name of a BSON element, and for some its value. */
const [QUERY, REPLACEMENT] = [Buffer.from('\x03q\0'), Buffer.from('\x03u\0')];
const [UPSERT, NO_LIMIT] = [Buffer.from('\x08upsert\0\x01'), Buffer.from('\x10limit\0\0\0\0\0')];

/** Concatenates BSON documents, each of which is given as the pieces of its elements. */
function statements(all: readonly (readonly Buffer[])[]): Buffer {
  const sizes = all.map((pieces) => pieces.reduce((sum, piece) => sum + piece.length, 5));
  const bytes = Buffer.allocUnsafe(sizes.reduce((sum, size) => sum + size, 0));
  let at = 0;
  for (const [index, pieces] of all.entries()) {
    at = bytes.writeInt32LE(sizes[index]!, at);
    for (const piece of pieces) {
      bytes.set(piece, at);
      at += piece.length;
    }
    bytes[at++] = 0;
  }
  return bytes;
}

export class TargetWriter {
  readonly #client: MongoClient;
  readonly #checkpoint: Checkpoint;
  readonly #signal: AbortSignal;
  #timestampOption: Promise<Document> | undefined;

  constructor(client: MongoClient, checkpoint: Checkpoint, signal: AbortSignal) {
    this.#client = client;
    this.#checkpoint = checkpoint;
    this.#signal = signal;
  }

  async #send(namespace: string, command: Document): Promise<Document> {
    const [name = ''] = Object.keys(command);
    const db = this.#client.db(name === 'shardCollection' ? 'admin' : splitNamespace(namespace)[0]);
    const subject = `${name} on ${namespace}`;
    // An index build outlives its run, and the next run continues beside it.
    const tagged = name === 'createIndexes' ? command : { ...command, comment: this.#checkpoint.comment };
    const isLong = name === 'createIndexes' || name === 'collMod';
    await this.#checkpoint.holdLease();
    return majorityWrite(db, tagged, { subject, signal: this.#signal, isLong });
  }

  /** Runs a command that creates or changes the collection. */
  async define(namespace: string, command: Document): Promise<void> {
    await this.#send(namespace, command);
  }

  async drop(namespace: string): Promise<void> {
    await this.#send(namespace, { drop: splitNamespace(namespace)[1] }).catch((error: unknown) => {
      if (refusalCodeOf(error) !== NAMESPACE_NOT_FOUND) throw error;
    });
  }

  async dropDatabase(name: string): Promise<void> {
    await this.#send(`${name}.*`, { dropDatabase: 1 });
  }

  /** The options with which the server stores a document unchanged. */
  async #unchangedOptions({ namespace, kind, options }: Definition): Promise<Document> {
    const [db, name] = splitNamespace(namespace);
    // If the target replaces an empty timestamp, the comparisons find that.
    this.#timestampOption ??= inTime(keepEmptyTimestamps(this.#client.db(db), name));
    return {
      ...(await this.#timestampOption),
      // The source may have documents that are older than its validator.
      ...(kind !== 'timeseries' && !hasConstraint(options) && { bypassDocumentValidation: true }),
    };
  }

  /** Returns the documents that were refused. */
  #store(
    definition: Definition,
    documents: readonly Buffer[],
    commandFor: (collection: string, documents: readonly Buffer[]) => Document,
  ): Promise<readonly WriteError[]> {
    const { namespace } = definition;
    const write = async (batch: readonly Buffer[]): Promise<Document> => {
      const { name, access } = await storedIn(this.#client, definition);
      const unchanged = await this.#unchangedOptions(definition);
      return this.#send(namespace, { ...commandFor(name, batch), ...access, ...unchanged });
    };
    const modify = (collMod: Document): Promise<unknown> => this.#send(namespace, collMod);
    return storeDocuments({ collection: splitNamespace(namespace)[1], write, modify }, documents);
  }

  /** In a capped collection, the documents keep their order. */
  insert(definition: Definition, documents: readonly Buffer[]): Promise<readonly WriteError[]> {
    return this.#store(definition, documents, (insert, batch) => ({
      insert,
      ...insertOf(batch),
      ordered: definition.options.has('capped'),
    }));
  }

  upsert(definition: Definition, documents: readonly Buffer[]): Promise<readonly WriteError[]> {
    const statementOf = (document: Buffer): Buffer[] => [
      QUERY,
      idOf(document),
      REPLACEMENT,
      document,
      UPSERT,
    ];
    return this.#store(definition, documents, (update, batch) => ({
      update,
      ...rawArray('updates', statements(batch.map(statementOf))),
      ordered: false,
    }));
  }

  async delete(definition: Definition, ids: readonly Id[]): Promise<void> {
    const { namespace } = definition;
    for (let at = 0; at < ids.length; at += BATCH_DOCUMENTS) {
      const deletes = statements(ids.slice(at, at + BATCH_DOCUMENTS).map((id) => [QUERY, id, NO_LIMIT]));
      const { name, access } = await storedIn(this.#client, definition);
      const { writeErrors } = await this.#send(namespace, {
        delete: name,
        ...access,
        ...rawArray('deletes', deletes),
        ordered: false,
      });
      if (writeErrors)
        throw new TargetRefusal(`delete on ${namespace}`, new MongoServerError(writeErrors[0]));
    }
  }
}
