/** Copies a store, within or between SQLite and PostgreSQL. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { sql } from 'kysely';
import { permanent } from '../base/error.ts';
import { type Millis, SECOND } from '../base/units.ts';
import { ROLLBACK_SETTING, TIMELINE_SETTING } from '../engine/store.ts';
import type { Db, Dialect, Tx } from './dialect.ts';
import { storeNewer } from './errors.ts';
import { MIGRATIONS, migrate } from './migrations.ts';
import { FREE } from './rules.ts';
import type { Tables } from './schema.ts';

/** A unique column of each table. Heartbeats and the change feed are not copied; watchers list again. */
const KEYS: Readonly<Record<Exclude<keyof Tables, 'changes' | 'heartbeats'>, string>> = {
  sequence: 'id',
  objects: 'uid',
  states: 'uid',
  journal: 'seq',
  events: 'seq',
  incidents: 'id',
  leases: 'name',
  metric_blocks: 'id',
  sealed: 'name',
  tokens: 'id',
  settings: 'name',
  audit: 'seq',
};
/** The schema version that added a table. */
const ADDED_IN: Readonly<Record<string, number>> = { audit: 3, incidents: 5, metric_blocks: 6 };
const PAGE = 500;

/** Reads one snapshot of the source, without blocking or migrating it, and writes the empty target in one transaction. */
export async function copyStore(source: Dialect, target: Dialect): Promise<void> {
  await source.db.connection().execute(async (snapshot) => {
    // Not a kysely transaction, which would take the write lock.
    await (source.name === 'sqlite'
      ? sql`begin`
      : sql`begin isolation level repeatable read read only`
    ).execute(snapshot);
    try {
      const { rows } = await sql<{ version: number }>`select version from belay_schema`
        .execute(snapshot)
        .catch((error) => {
          throw source.translate(error, false);
        });
      const version = rows[0]?.version ?? 0;
      if (version > MIGRATIONS.length) throw storeNewer(version, MIGRATIONS.length);
      await migrate(target, MIGRATIONS.slice(0, version));
      await target.db.transaction().execute(async (tx) => {
        if (await tx.selectFrom('sealed').select('name').limit(1).executeTakeFirst())
          throw permanent(
            'StoreNotEmpty',
            `${target.where} already holds an installation`,
            'restore into a new data directory or PostgreSQL schema',
          );
        await tx.deleteFrom('sequence').execute();
        for (const [table, key] of Object.entries(KEYS))
          if (version >= (ADDED_IN[table] ?? 1)) await copyTable(snapshot, tx, table as keyof Tables, key);
      });
    } catch (error) {
      throw target.translate(error, false);
    } finally {
      await sql`rollback`.execute(snapshot);
    }
  });
}

async function copyTable(from: Db, to: Tx, table: keyof Tables, key: string): Promise<void> {
  let after = sql``;
  for (;;) {
    const { rows } = await sql<
      Record<string, never>
    >`select * from ${sql.table(table)} ${after} order by ${sql.ref(key)} limit ${PAGE}`.execute(from);
    if (rows.length === 0) return;
    // The target generates `seq`, in the same order.
    await to
      .insertInto(table)
      .values(rows.map(({ seq: _seq, ...row }) => row))
      .execute();
    after = sql`where ${sql.ref(key)} > ${rows.at(-1)?.[key]}`;
    // SQLite is synchronous, and a control plane must renew its leases while it copies its store.
    await nextTurn();
  }
}

/**
 * Agents and watchers may have seen lease epochs and resource versions from after the copy was made. Both counters grow
 * more slowly than the clock, so setting them to the time passes those values, also when a copy is restored twice.
 */
export async function advanceCounters({ db }: Dialect, now: Millis): Promise<void> {
  const atLeast = (column: string, value: number) =>
    sql<number>`case when ${sql.ref(column)} < ${value} then ${value} else ${sql.ref(column)} end`;
  await db
    .updateTable('leases')
    .set({ holder: FREE, expires_at: 0, epoch: atLeast('epoch', Math.floor(now / SECOND)) })
    .execute();
  await db
    .updateTable('sequence')
    .set({ version: atLeast('version', now), kept: atLeast('version', now) })
    .execute();
}

/** Makes this copy the valid history: agents' evidence of lost writes no longer counts, and reconciliation resumes. */
export async function startTimeline({ db }: Dialect, now: Millis): Promise<void> {
  await db.transaction().execute(async (tx) => {
    const old = await tx
      .deleteFrom('settings')
      .where('name', '=', TIMELINE_SETTING)
      .returning('value')
      .executeTakeFirst();
    const value = String(Math.max(now, Number(old?.value ?? 0) + 1));
    await tx.insertInto('settings').values({ name: TIMELINE_SETTING, value }).execute();
    await tx.deleteFrom('settings').where('name', '=', ROLLBACK_SETTING).execute();
  });
}
