import { randomUUID } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import type { ListQuery, NewObject, ObjectChange, ObjectKey, Store } from '../engine/store.ts';
import { readAudit, writeAudit } from './audit.ts';
import { StoreClock } from './clock.ts';
import type { Db, Dialect } from './dialect.ts';
import type { StoreLimits } from './limits.ts';
import { isOutdated, migrate } from './migrations.ts';
import * as engine from './sql-engine.ts';
import { readIncidents } from './sql-incidents.ts';
import * as leases from './sql-leases.ts';
import * as metrics from './sql-metrics.ts';
import * as objects from './sql-objects.ts';
import * as security from './sql-security.ts';
import { Transactions } from './transactions.ts';
import { type ReadChanges, watchChanges } from './watch.ts';
import type { Write } from './write.ts';

export type SqlStore = Store &
  metrics.MetricStore & {
    /** An earlier release wrote the store, and it was opened without a migration. */
    readonly isOutdated: boolean;
  };

/** The store of both databases. Migrates and starts listening; on failure the database is closed again. */
export async function openSqlStore(
  dialect: Dialect,
  clock: Clock,
  limits: StoreLimits,
  mayMigrate = true,
): Promise<SqlStore> {
  const { server } = dialect;
  const run = new Transactions(dialect, clock, limits);
  const timeOf = ({ now }: NonNullable<typeof server>): Promise<number> =>
    clock instanceof StoreClock ? clock.align(now) : now();
  let stopListening: () => Promise<void>;
  let outdated: boolean;
  try {
    outdated = !mayMigrate && (await isOutdated(dialect));
    if (!outdated) await migrate(dialect);
    if (server) await timeOf(server);
    stopListening = await dialect.listen(() => run.feed.wake());
  } catch (failure) {
    await dialect.db.destroy().catch(() => undefined);
    await server?.db.destroy().catch(() => undefined);
    throw dialect.translate(failure, false);
  }

  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    await run.close();
    await stopListening();
    await dialect.db.destroy();
    await server?.db.destroy();
  };

  const writeOneRow = <T>(work: (write: Write) => Promise<T>, db?: Db): Promise<T> =>
    run.write((write) => {
      write.count(1);
      return work(write);
    }, db);

  let metricWrites = 0;
  /** Counts as one row, because blocks add nothing to the tables that housekeeping trims. */
  const writeMetrics = async (work: (write: Write) => Promise<void>): Promise<void> => {
    await writeOneRow(work);
    metricWrites += 1;
  };

  return {
    isOutdated: outdated,
    get: (key: ObjectKey) => run.read((db) => objects.readObject(db, key)),
    list: (query: ListQuery) => run.read((db) => objects.listObjects(db, query, limits.listChunk)),
    create: (object: NewObject) => run.change((write) => objects.createObject(write, object, randomUUID())),
    update: (key: ObjectKey, change: ObjectChange, expect?: string) =>
      run.change((write) => objects.updateObject(write, key, change, expect)),
    watch: (query) => {
      const read: ReadChanges = (...slice) => run.read((db) => objects.readChanges(db, ...slice));
      return watchChanges(read, run.feed, query, limits.watchChunk);
    },

    commit: (batch) =>
      run.change(async (write) => {
        const stateVersion = await engine.applyBatch(write, batch);
        return { stateVersion, wrote: write.rows > 0 };
      }, batch),
    loadState: (uid) => run.read((db) => engine.readState(db, uid)),
    openIntents: (clusterUid) => run.read((db) => engine.readOpenIntents(db, clusterUid)),
    journal: ({ clusterUid, limit }) => run.read((db) => engine.readJournal(db, clusterUid, limit)),
    incidents: (query) => run.read((db) => readIncidents(db, query)),
    events: (query) => run.read((db) => engine.readEvents(db, query)),
    recordEvents: async (events) => {
      if (events.length > 0) await run.write((write) => engine.addEvents(write, events));
    },

    acquireLeases: (names, holder, ttl, now) => {
      const ask = { holder, expiresAt: Math.trunc(now + ttl), now: Math.trunc(now) };
      return run.write((write) => leases.acquireLeases(write, names, ask));
    },
    releaseLeases: (holder) => run.write((write) => leases.releaseLeases(write, holder)),
    advanceLeases: (epoch) => run.write((write) => leases.advanceLeases(write, epoch)),
    lastBeat: (holder) => run.read((db) => leases.readLastBeat(db, holder)),
    heartbeat: async (heartbeat, now) => {
      if (server === undefined)
        return writeOneRow(({ tx }) => leases.heartbeat(tx, heartbeat, Math.trunc(now)), dialect.urgentDb);
      // A heartbeat is idempotent, so it is retried like a read.
      const reply = await run.read(async () => leases.heartbeat(server.db, heartbeat, await timeOf(server)));
      run.writes += 1;
      return reply;
    },

    getSealed: (name) => run.read((db) => security.readSealed(db, name)),
    listSealed: (prefix) => run.read((db) => security.listSealedRows(db, prefix)),
    sealedMarks: (prefix) => run.read((db) => security.readSealedMarks(db, prefix)),
    putSealed: (...row) => run.change((write) => security.putSealedRow(write, ...row)),
    replaceSealed: (rows) => run.write((write) => security.replaceSealedRows(write, rows)),
    deleteSealed: (prefix) => run.change((write) => security.deleteSealedRows(write, prefix)),
    putToken: (row) => run.change((write) => security.putTokenRow(write, row)),
    getToken: (id) => run.read((db) => security.readToken(db, id)),
    listTokens: (kind) => run.read((db) => security.readTokens(db, kind)),
    useToken: (id, now) => run.write((write) => security.markTokenUsed(write, id, now)),
    enableToken: (id) => run.change((write) => security.markTokenUnused(write, id)),
    deleteToken: (id) => run.change((write) => security.deleteTokenRow(write, id)),
    getSetting: (name) => run.read((db) => security.readSetting(db, name)),
    initSetting: async (name, value) =>
      (await run.read((db) => security.readSetting(db, name))) ??
      run.write((write) => security.initSettingRow(write, name, value)),

    appendAudit: async (record, replaces) => {
      await writeOneRow(({ tx }) => writeAudit(tx, record, replaces));
    },
    audit: (query) => run.read((db) => readAudit(db, query)),

    mergeBlocks: async (blocks) => {
      if (blocks.length > 0) await writeMetrics((write) => metrics.mergeBlocks(write, blocks));
    },
    readBlocks: (from, to) => run.read((db) => metrics.readBlocks(db, from, to)),
    expireBlocks: async () => {
      const ids = await run.read((db) => metrics.expiredBlocks(db, clock.now()));
      if (ids.length > 0) await writeMetrics((write) => metrics.deleteBlocks(write, ids));
    },
    get metricWrites() {
      return metricWrites;
    },
    get writes() {
      return run.writes;
    },
    close: () => (closing ??= close()),
  };
}
