import { sql } from 'kysely';
import { LEASE_TTL } from '../engine/limits.ts';
import type { ColumnTypes, Dialect, Tx } from './dialect.ts';
import { storeInUse, storeNewer } from './errors.ts';
import { rewriteObjects } from './schema7/rewriteObjects.ts';

/** One step of the schema. Steps are only ever added; a released one is never changed. */
export interface Migration {
  readonly version: number;
  readonly what: string;
  up(tx: Tx, types: ColumnTypes): Promise<void>;
}

/**
 * Brings the schema up to this program's version, in one transaction under the write lock: of two processes that
 * start at once the second finds the work done. `StoreNewer` (never) when a newer program wrote the store, and
 * `StoreInUse` (later) while an older one runs on it.
 */
export async function migrate(dialect: Dialect, steps: readonly Migration[] = MIGRATIONS): Promise<void> {
  const known = steps.at(-1)?.version ?? 0;
  await dialect.db.transaction().execute(async (tx) => {
    const found = await versionOf(tx);
    if (found > known) throw storeNewer(found, known);
    if (found === known) return;
    if (found > 0 && dialect.server) await refuseIfLeased(tx, await dialect.server.now());
    for (const step of steps.filter((candidate) => candidate.version > found))
      await step.up(tx, dialect.types);
    await sql`delete from belay_schema`.execute(tx);
    await sql`insert into belay_schema (version) values (${known})`.execute(tx);
  });
}

/** Whether an earlier release wrote the store. */
export async function isOutdated({ db }: Dialect): Promise<boolean> {
  const found = await db.transaction().execute(versionOf);
  return found > 0 && found < MIGRATIONS.length;
}

/**
 * Refuses a migration while a control plane of the earlier release holds a lease. It would misread the
 * migrated objects, and write objects in their old form.
 */
async function refuseIfLeased(tx: Tx, now: number): Promise<void> {
  const held = await tx
    .selectFrom('leases')
    .select('holder')
    .where('expires_at', '>', now)
    // A later expiry is from before the clock was set back.
    .where('expires_at', '<=', now + 2 * LEASE_TTL)
    .executeTakeFirst();
  if (held !== undefined) throw storeInUse();
}

/** 0 for a database that has no schema of ours yet. */
async function versionOf(tx: Tx): Promise<number> {
  await sql`create table if not exists belay_schema (version integer not null)`.execute(tx);
  const { rows } = await sql<{ version: number }>`select version from belay_schema`.execute(tx);
  return rows[0]?.version ?? 0;
}

/**
 * The steps of this program. Each release ends with a step of its own, also if no table changes, because only an outdated schema
 * makes the upgrade check the agents, and only a newer one keeps the previous release from misreading new objects.
 */
export const MIGRATIONS: readonly Migration[] = [
  { version: 1, what: 'objects, engine, secrets and tokens', up: createEverything },
  { version: 2, what: 'how long steps were held back', up: addHeldBack },
  { version: 3, what: 'sessions and the audit log', up: addAccess },
  { version: 4, what: 'heartbeats of control planes', up: addHeartbeats },
  { version: 5, what: 'incidents and the times of repeated events', up: addIncidents },
  { version: 6, what: 'metric history', up: addMetricBlocks },
  { version: 7, what: 'objects, states and audit records in the form of 0.8.0', up: rewriteRecords },
  { version: 8, what: 'operations, restores and states of 0.9.0', up: async () => {} },
];

async function rewriteRecords(tx: Tx, types: ColumnTypes): Promise<void> {
  await rewriteObjects(tx, types);
  await sql`alter table audit add column regarding ${types.text}`.execute(tx);
}

async function createEverything(tx: Tx, types: ColumnTypes): Promise<void> {
  await createObjects(tx, types);
  await createEngine(tx, types);
  await createSecurity(tx, types);
}

async function createObjects(tx: Tx, { text, bigint }: ColumnTypes): Promise<void> {
  await sql`create table sequence (id integer primary key, version ${bigint} not null, kept ${bigint} not null)`.execute(
    tx,
  );
  await sql`insert into sequence (id, version, kept) values (1, 0, 0)`.execute(tx);
  await sql`create table objects (
    kind ${text} not null, namespace ${text} not null, name ${text} not null, uid ${text} not null unique,
    generation ${bigint} not null, version ${bigint} not null,
    labels ${text} not null, annotations ${text} not null, finalizers ${text} not null,
    created_at ${text} not null, deleted_at ${text}, spec ${text} not null, status ${text} not null,
    primary key (kind, namespace, name))`.execute(tx);
  await sql`create table changes (
    version ${bigint} primary key, type ${text} not null, kind ${text} not null, namespace ${text} not null,
    object ${text} not null)`.execute(tx);
}

async function createEngine(tx: Tx, { text, bigint, serial }: ColumnTypes): Promise<void> {
  await sql`create table states (
    uid ${text} primary key, version ${bigint} not null, value ${text} not null)`.execute(tx);
  await sql`create table journal (
    seq ${serial}, id ${text} not null unique, cluster_uid ${text} not null, step ${text} not null,
    target ${text} not null, reason ${text} not null, epoch ${bigint} not null, at ${bigint} not null,
    detail ${text} not null, outcome ${text}, outcome_at ${bigint}, outcome_message ${text})`.execute(tx);
  await sql`create index journal_cluster on journal (cluster_uid, seq)`.execute(tx);
  await sql`create table events (
    seq ${serial}, id ${text} not null unique, subject ${text} not null, namespace ${text} not null,
    kind ${text} not null, name ${text} not null, uid ${text} not null, type ${text} not null,
    reason ${text} not null, message ${text} not null, at ${bigint} not null, first_at ${bigint} not null,
    count ${bigint} not null)`.execute(tx);
  await sql`create index events_subject on events (subject, at, seq)`.execute(tx);
  await sql`create index events_namespace on events (namespace, at, seq)`.execute(tx);
  await sql`create index events_uid on events (uid, at, seq)`.execute(tx);
  await sql`create index events_at on events (at, seq)`.execute(tx);
  await sql`create table leases (
    name ${text} primary key, holder ${text} not null, epoch ${bigint} not null,
    expires_at ${bigint} not null)`.execute(tx);
}

async function createSecurity(tx: Tx, { text, bigint, blob }: ColumnTypes): Promise<void> {
  await sql`create table sealed (
    name ${text} primary key, sealed ${blob} not null, version ${bigint} not null)`.execute(tx);
  await sql`create table tokens (
    id ${text} primary key, kind ${text} not null, role ${text} not null, name ${text} not null,
    hash ${text} not null, created_at ${bigint} not null, expires_at ${bigint}, used_at ${bigint})`.execute(
    tx,
  );
  await sql`create table settings (name ${text} primary key, value ${text} not null)`.execute(tx);
}

async function addHeldBack(tx: Tx, { bigint }: ColumnTypes): Promise<void> {
  await sql`alter table journal add column held_back ${bigint}`.execute(tx);
}

async function addAccess(tx: Tx, { text, bigint, serial }: ColumnTypes): Promise<void> {
  await sql`alter table tokens add column parent ${text}`.execute(tx);
  await sql`create table audit (
    seq ${serial}, at ${bigint} not null, api ${text} not null, type ${text} not null, actor ${text},
    credential ${text}, address ${text} not null, action ${text} not null, namespace ${text},
    target ${text} not null, detail ${text} not null)`.execute(tx);
  await sql`create index audit_type on audit (type, seq)`.execute(tx);
  await sql`create index audit_namespace on audit (namespace, seq)`.execute(tx);
}

/** Creates the table of metric blocks. As with the heartbeats, the table can exist already. */
async function addMetricBlocks(tx: Tx, { text, bigint, blob }: ColumnTypes): Promise<void> {
  await sql`drop table if exists metric_blocks`.execute(tx);
  await sql`create table metric_blocks (
    id ${text} primary key, expires_at ${bigint} not null, codes ${blob} not null)`.execute(tx);
  await sql`create index metric_blocks_expiry on metric_blocks (expires_at)`.execute(tx);
}

/** The table can exist already: `pg_restore --clean` of an older dump does not drop it. */
async function addHeartbeats(tx: Tx, { text, bigint }: ColumnTypes): Promise<void> {
  await sql`drop table if exists heartbeats`.execute(tx);
  await sql`create table heartbeats (
    holder ${text} primary key, beat ${bigint} not null, expires_at ${bigint} not null,
    agents ${bigint} not null, unreachable ${text} not null)`.execute(tx);
  await sql`create index heartbeats_expiry on heartbeats (expires_at)`.execute(tx);
}

/** Creates the table of incidents. As with the heartbeats, the table can exist already. */
async function addIncidents(tx: Tx, { text, bigint }: ColumnTypes): Promise<void> {
  await sql`alter table events add column earlier ${text} not null default ''`.execute(tx);
  await sql`drop table if exists incidents`.execute(tx);
  await sql`create table incidents (
    id ${text} primary key, namespace ${text} not null, name ${text} not null, category ${text} not null,
    started_at ${bigint} not null, ended_at ${bigint}, closed ${bigint} not null, value ${text} not null,
    acknowledgement ${text} not null, timeline ${text} not null)`.execute(tx);
  await sql`create index incidents_database on incidents (name, namespace, closed, ended_at, id)`.execute(tx);
  await sql`create index incidents_start on incidents (started_at, id, namespace, ended_at)`.execute(tx);
  await sql`create index incidents_end on incidents (closed, ended_at, id)`.execute(tx);
}
