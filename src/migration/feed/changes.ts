/** Collects the changes of one batch. It ignores every namespace that is not migrated, so nothing of `admin` leaves a feed. */

import { type Bytes, MIB } from '../../base/units.ts';
import { isApplicationDatabase, isDumped, splitNamespace } from '../../collections/namespace.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import type { RawDocument, RawField } from '../../collections/rawDocument.ts';
import { timestampOf } from './position.ts';
import {
  type ChangeBatch,
  type ChangedDocument,
  type FeedPosition,
  type FeedSource,
  UNKNOWN_USER,
} from './types.ts';

const MAX_IDS = 10_000;
const MAX_ID_BYTES: Bytes = 4 * MIB;

export type WriteKind = 'insert' | 'update' | 'delete';

export class Changes {
  readonly #includes: FeedSource['includes'];
  readonly #maxIds: number;
  readonly #documents = new Map<string, Map<string, ChangedDocument>>();
  readonly #replaced = new Set<string>();
  readonly #replacedDatabases = new Set<string>();
  readonly #altered = new Set<string>();
  readonly #writes = new Map<string, { total: number; plainDeletes: number; userDigests: Set<string> }>();
  #ids = 0;
  #idBytes: Bytes = 0;

  constructor(includes: FeedSource['includes'], maxIds = MAX_IDS) {
    this.#includes = (database) => isApplicationDatabase(database) && includes(database);
    this.#maxIds = maxIds;
  }

  get isFull(): boolean {
    return this.#ids + this.#writes.size > this.#maxIds || this.#idBytes >= MAX_ID_BYTES;
  }

  /** `session` is the `lsid` of a transaction or a retryable write, or null. */
  write(namespace: string, kind: WriteKind, id: RawField | undefined, session: RawDocument | null): void {
    // The `_id` of a view's definition is the view's namespace.
    if (namespace.endsWith('.system.views') && splitNamespace(namespace)[1] === 'system.views') {
      if (id !== undefined) this.alter(id.value.toString('utf8', 4, id.value.length - 1));
    } else if (id === undefined) this.replace(namespace);
    else if (this.#count(namespace, kind, session)) this.#addDocument(namespace, id, kind === 'insert');
  }

  replace(namespace: string): void {
    if (this.#count(namespace)) this.#replaced.add(namespace);
  }

  alter(namespace: string): void {
    if (this.#count(namespace)) this.#altered.add(namespace);
  }

  replaceDatabase(database: string): void {
    if (this.#count(`${database}.*`)) this.#replacedDatabases.add(database);
  }

  /** Returns false for a namespace that is not migrated. */
  #count(namespace: string, kind?: WriteKind, session: RawDocument | null = null): boolean {
    let count = this.#writes.get(namespace);
    if (count === undefined) {
      const [database, collection] = splitNamespace(namespace);
      if (!this.#includes(database) || !isDumped(collection)) return false;
      count = { total: 0, plainDeletes: 0, userDigests: new Set() };
      this.#writes.set(namespace, count);
    }
    count.total++;
    if (kind === 'delete' && session === null) count.plainDeletes++;
    else count.userDigests.add(session?.uuid('uid') ?? UNKNOWN_USER);
    return true;
  }

  #addDocument(namespace: string, { name, type, value }: RawField, inserted: boolean): void {
    const documents = this.#documents.get(namespace) ?? new Map<string, ChangedDocument>();
    this.#documents.set(namespace, documents);
    const key = String.fromCharCode(type) + value.toString('latin1');
    if (!documents.has(key)) {
      this.#ids++;
      this.#idBytes += value.length;
    } else if (inserted) documents.delete(key);
    else return;
    // A copy lets the server's reply be collected.
    documents.set(key, { id: { name, type, value: Buffer.from(value) }, inserted });
  }

  /** `end` is the timestamp that the read set out to reach. */
  batch(position: FeedPosition, end: bigint, lastWrite = end): ChangeBatch {
    const reached = timestampOf(position);
    return {
      position,
      reachedEnd: reached >= end,
      lagMillis: Math.max(0, timeOf(end) - timeOf(reached)),
      lastWrite,
      documents: new Map([...this.#documents].map(([namespace, ids]) => [namespace, [...ids.values()]])),
      replaced: this.#replaced,
      replacedDatabases: this.#replacedDatabases,
      altered: this.#altered,
      writes: this.#writes,
    };
  }
}
