import { randomUUID } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import type { AuditQuery, AuditRecord, StoredAuditRecord } from '../engine/audit.ts';
import type { IncidentQuery, StoredIncident } from '../engine/incidents.ts';
import type {
  Batch,
  Heartbeat,
  HeartbeatReply,
  JournalEntry,
  Lease,
  ListQuery,
  NewEvent,
  NewObject,
  ObjectChange,
  ObjectEvent,
  ObjectKey,
  ObjectList,
  SealedRow,
  Store,
  StoredEvent,
  StoredObject,
  TokenRow,
} from '../engine/store.ts';
import { readAudit, writeAudit } from './audit.ts';
import { StoreClock } from './clock.ts';
import type { Db, Dialect, Tx } from './dialect.ts';
import { storeClosed } from './errors.ts';
import { Feed } from './feed.ts';
import { WriteGroups } from './group.ts';
import type { StoreLimits } from './limits.ts';
import { migrate } from './migrations.ts';
import { PendingAudit } from './pendingAudit.ts';
import * as engine from './sql-engine.ts';
import { readIncidents } from './sql-incidents.ts';
import * as leases from './sql-leases.ts';
import * as metrics from './sql-metrics.ts';
import * as objects from './sql-objects.ts';
import * as security from './sql-security.ts';
import { watchChanges } from './watch.ts';
import { housekeep, Write } from './write.ts';

/** Tries of one call (`Dialect.transient`): after a restart of PostgreSQL every connection of the pool may be dead. */
const ATTEMPTS = 10;

/** The Store of both databases: reads go straight to the rooms' functions, writes through the one write lock. */
export class SqlStore implements Store, metrics.MetricStore {
  readonly #dialect: Dialect;
  readonly #clock: Clock;
  readonly #limits: StoreLimits;
  readonly #feed = new Feed();
  /** Null: this database syncs for many writers by itself. */
  readonly #groups: WriteGroups | null;
  #stopListening: () => Promise<void> = async () => undefined;
  #closing: Promise<void> | undefined;
  readonly #inFlight = new Set<Promise<unknown>>();
  #writes = 0;
  #metricWrites = 0;
  #rowsSinceHousekeeping = 0;

  private constructor(dialect: Dialect, clock: Clock, limits: StoreLimits) {
    this.#dialect = dialect;
    this.#clock = clock;
    this.#limits = limits;
    this.#groups =
      dialect.name !== 'sqlite'
        ? null
        : new WriteGroups({
            db: dialect.db,
            begin: (tx) => this.#begin(tx),
            finish: (writes) => this.#finish(writes),
            committed: (write) => this.#committed(write),
            translate: (failure, committing) => dialect.translate(failure, committing),
          });
  }

  /** Migrates and starts listening. On failure the database is closed again. */
  static async open(dialect: Dialect, clock: Clock, limits: StoreLimits): Promise<SqlStore> {
    const store = new SqlStore(dialect, clock, limits);
    try {
      await migrate(dialect);
      if (dialect.server) await store.#serverTime(dialect.server);
      store.#stopListening = await dialect.listen(() => store.#feed.wake());
      return store;
    } catch (failure) {
      await dialect.db.destroy().catch(() => undefined);
      await dialect.server?.db.destroy().catch(() => undefined);
      throw dialect.translate(failure, false);
    }
  }

  get writes(): number {
    return this.#writes;
  }

  /** Writes under way are finished first. */
  async close(): Promise<void> {
    this.#closing ??= this.#shut();
    await this.#closing;
  }

  async #shut(): Promise<void> {
    this.#feed.close();
    await Promise.allSettled(this.#inFlight);
    await this.#stopListening();
    await this.#dialect.db.destroy();
    await this.#dialect.server?.db.destroy();
  }

  // objects

  get(key: ObjectKey): Promise<StoredObject | null> {
    return this.#read((db) => objects.readObject(db, key));
  }

  list(query: ListQuery): Promise<ObjectList> {
    return this.#read((db) => objects.listObjects(db, query, this.#limits.listChunk));
  }

  create(object: NewObject): Promise<StoredObject> {
    return this.#change((write) => objects.createObject(write, object, randomUUID()));
  }

  update(key: ObjectKey, change: ObjectChange, expect?: string): Promise<StoredObject | null> {
    return this.#change((write) => objects.updateObject(write, key, change, expect));
  }

  watch(query: Parameters<Store['watch']>[0]): AsyncIterable<ObjectEvent> {
    const read = (after: number, filter: object, limit: number) =>
      this.#read((db) => objects.readChanges(db, after, filter, limit));
    return watchChanges(read, this.#feed, query, this.#limits.watchChunk);
  }

  // engine

  async commit(batch: Batch): Promise<{ readonly stateVersion: number | null; readonly wrote: boolean }> {
    return await this.#change(async (write) => {
      const stateVersion = await engine.applyBatch(write, batch);
      return { stateVersion, wrote: write.rows > 0 };
    }, batch);
  }

  loadState(uid: string): Promise<{ readonly version: number; readonly value: unknown } | null> {
    return this.#read((db) => engine.readState(db, uid));
  }

  acquireLeases(
    names: readonly string[],
    holder: string,
    ttl: number,
    now: number,
  ): Promise<readonly Lease[]> {
    const ask = { holder, expiresAt: Math.trunc(now + ttl), now: Math.trunc(now) };
    return this.#write((write) => leases.acquireLeases(write, names, ask));
  }

  releaseLeases(holder: string): Promise<void> {
    return this.#write((write) => leases.releaseLeases(write, holder));
  }

  advanceLeases(epoch: number): Promise<void> {
    return this.#write((write) => leases.advanceLeases(write, epoch));
  }

  async heartbeat(heartbeat: Heartbeat, now: number): Promise<HeartbeatReply> {
    const { server } = this.#dialect;
    if (server === undefined)
      return this.#write((write) => {
        write.count(1);
        return leases.heartbeat(write.tx, heartbeat, Math.trunc(now));
      });
    // A heartbeat is idempotent, so it is retried like a read.
    const reply = await this.#read(async () =>
      leases.heartbeat(server.db, heartbeat, await this.#serverTime(server)),
    );
    this.#writes += 1;
    return reply;
  }

  #serverTime({ now }: NonNullable<Dialect['server']>): Promise<number> {
    return this.#clock instanceof StoreClock ? this.#clock.align(now) : now();
  }

  lastBeat(holder: string): Promise<number> {
    return this.#read((db) => leases.readLastBeat(db, holder));
  }

  openIntents(clusterUid: string): Promise<readonly JournalEntry[]> {
    return this.#read((db) => engine.readOpenIntents(db, clusterUid));
  }

  journal(query: { readonly clusterUid: string; readonly limit: number }): Promise<readonly JournalEntry[]> {
    return this.#read((db) => engine.readJournal(db, query.clusterUid, query.limit));
  }

  incidents(query: IncidentQuery): Promise<readonly StoredIncident[]> {
    return this.#read((db) => readIncidents(db, query));
  }

  events(query: Parameters<Store['events']>[0]): Promise<readonly StoredEvent[]> {
    return this.#read((db) => engine.readEvents(db, query));
  }

  async recordEvents(events: readonly NewEvent[]): Promise<void> {
    if (events.length > 0) await this.#write((write) => engine.addEvents(write, events));
  }

  // secrets, tokens, settings

  getSealed(name: string): Promise<SealedRow | null> {
    return this.#read((db) => security.readSealed(db, name));
  }

  listSealed(prefix: string): Promise<readonly SealedRow[]> {
    return this.#read((db) => security.listSealedRows(db, prefix));
  }

  sealedMarks(prefix: string): Promise<ReadonlyMap<string, string>> {
    return this.#read((db) => security.readSealedMarks(db, prefix));
  }

  putSealed(name: string, sealed: Uint8Array, expect: number | null): Promise<number> {
    return this.#change((write) => security.putSealedRow(write, name, sealed, expect));
  }

  replaceSealed(rows: readonly SealedRow[]): Promise<void> {
    return this.#write((write) => security.replaceSealedRows(write, rows));
  }

  deleteSealed(prefix: string): Promise<number> {
    return this.#change((write) => security.deleteSealedRows(write, prefix));
  }

  putToken(row: TokenRow): Promise<void> {
    return this.#change((write) => security.putTokenRow(write, row));
  }

  getToken(id: string): Promise<TokenRow | null> {
    return this.#read((db) => security.readToken(db, id));
  }

  listTokens(kind: TokenRow['kind']): Promise<readonly TokenRow[]> {
    return this.#read((db) => security.readTokens(db, kind));
  }

  useToken(id: string, now: number): Promise<boolean> {
    return this.#write((write) => security.markTokenUsed(write, id, now));
  }

  deleteToken(id: string): Promise<void> {
    return this.#change(async (write) => {
      const { numDeletedRows } = await write.tx.deleteFrom('tokens').where('id', '=', id).executeTakeFirst();
      write.count(numDeletedRows);
    });
  }

  getSetting(name: string): Promise<string | null> {
    return this.#read((db) => security.readSetting(db, name));
  }

  async initSetting(name: string, value: string): Promise<string> {
    return (
      (await this.getSetting(name)) ??
      (await this.#write((write) => security.initSettingRow(write, name, value)))
    );
  }

  appendAudit(record: AuditRecord, replaces?: number): Promise<void> {
    return this.#write(async (write) => {
      await writeAudit(write.tx, record, replaces);
      write.count(1);
    });
  }

  audit(query: AuditQuery): Promise<readonly StoredAuditRecord[]> {
    return this.#read((db) => readAudit(db, query));
  }

  // metric history

  get metricWrites(): number {
    return this.#metricWrites;
  }

  async mergeBlocks(blocks: readonly metrics.MetricBlock[]): Promise<void> {
    if (blocks.length > 0) await this.#writeMetrics((write) => metrics.mergeBlocks(write, blocks));
  }

  readBlocks(from: string, to: string): Promise<readonly metrics.MetricBlock[]> {
    return this.#read((db) => metrics.readBlocks(db, from, to));
  }

  async expireBlocks(): Promise<void> {
    const ids = await this.#read((db) => metrics.expiredBlocks(db, this.#clock.now()));
    if (ids.length > 0) await this.#writeMetrics((write) => metrics.deleteBlocks(write, ids));
  }

  /** Counts as one row, because blocks add nothing to the tables that housekeeping trims. */
  async #writeMetrics(work: (write: Write) => Promise<void>): Promise<void> {
    await this.#write((write) => {
      write.count(1);
      return work(write);
    });
    this.#metricWrites += 1;
  }

  // both kinds of access

  async #read<T>(work: (db: Db) => Promise<T>): Promise<T> {
    if (this.#closing !== undefined) throw storeClosed();
    for (let attempt = 1; ; attempt++) {
      try {
        return await work(this.#dialect.db);
      } catch (failure) {
        if (attempt < ATTEMPTS && this.#dialect.transient(failure, false)) continue;
        throw this.#dialect.translate(failure, false);
      }
    }
  }

  /** A write that a request can cause. It carries the request's audit record. */
  #change<T>(work: (write: Write) => Promise<T>, batch?: Batch): Promise<T> {
    const pending = PendingAudit.current(batch);
    if (pending === null) return this.#write(work);
    return pending.attach((record) =>
      this.#write(async (write) => {
        const value = await work(write);
        return {
          value,
          seq: record === null || write.rows === 0 ? null : await writeAudit(write.tx, record),
        };
      }),
    );
  }

  async #write<T>(work: (write: Write) => Promise<T>): Promise<T> {
    if (this.#closing !== undefined) throw storeClosed();
    const attempt = this.#groups?.run(work) ?? this.#attempt(work);
    this.#inFlight.add(attempt);
    try {
      return await attempt;
    } finally {
      this.#inFlight.delete(attempt);
    }
  }

  async #attempt<T>(work: (write: Write) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const done: { write?: Write } = {};
      try {
        const result = await this.#dialect.db.transaction().execute(async (tx) => {
          const write = this.#begin(tx);
          const value = await work(write);
          await this.#finish([write]);
          done.write = write;
          return value;
        });
        if (done.write !== undefined) this.#committed(done.write);
        return result;
      } catch (failure) {
        const committing = done.write !== undefined;
        if (attempt < ATTEMPTS && this.#dialect.transient(failure, committing)) continue;
        throw this.#dialect.translate(failure, committing);
      }
    }
  }

  #begin(tx: Tx): Write {
    return new Write(tx, this.#dialect, this.#limits, this.#clock.now());
  }

  async #finish(writes: readonly Write[]): Promise<void> {
    const rows = writes.reduce((sum, write) => sum + write.rows, this.#rowsSinceHousekeeping);
    const [first] = writes;
    if (first !== undefined && rows >= this.#limits.rowsPerHousekeeping) await housekeep(first);
  }

  #committed(write: Write): void {
    if (write.rows === 0) return;
    this.#writes += 1;
    this.#rowsSinceHousekeeping += write.rows;
    if (this.#rowsSinceHousekeeping >= this.#limits.rowsPerHousekeeping) this.#rowsSinceHousekeeping = 0;
    if (write.changes > 0) this.#feed.wake();
  }
}
