/** Incidents in SQL. Only closed ones are ever trimmed. */
import type { IncidentQuery, IncidentRecord, StoredIncident } from '../engine/incidents.ts';
import type { Batch } from '../engine/store.ts';
import type { Db, Tx } from './dialect.ts';
import { encodeJson } from './json.ts';
import type { StoreLimits } from './limits.ts';

/** Returns the number of rows written. */
export async function writeIncidents(tx: Tx, limits: StoreLimits, batch: Batch): Promise<number> {
  const { incidents = [], acknowledge } = batch;
  for (const { timeline, ...incident } of incidents) {
    const { id, namespace, database: name, category, startedAt, endedAt, tracked } = incident;
    const changing = {
      started_at: Math.trunc(startedAt),
      ended_at: endedAt === null ? null : Math.trunc(endedAt),
      closed: Number(tracked === null),
      value: encodeJson(incident, `incident ${id}`, limits.valueBytes),
      timeline: encodeJson(timeline, `timeline of incident ${id}`, limits.valueBytes),
    };
    await tx
      .insertInto('incidents')
      .values({ id, namespace, name, category, acknowledgement: 'null', ...changing })
      .onConflict((on) => on.column('id').doUpdateSet(changing))
      .execute();
    if (tracked === null) await trimIncidents(tx, limits.incidentsPerDatabase, incident);
  }
  if (acknowledge === undefined) return incidents.length;
  const { numUpdatedRows } = await tx
    .updateTable('incidents')
    .set({ acknowledgement: JSON.stringify(acknowledge.value) })
    .where('id', '=', acknowledge.id)
    .executeTakeFirst();
  return incidents.length + Number(numUpdatedRows);
}

/** Keeps those that ended last, of one database or of all. */
export async function trimIncidents(
  tx: Tx,
  keep: number,
  of?: Pick<IncidentRecord, 'namespace' | 'database'>,
): Promise<void> {
  let closed = tx.selectFrom('incidents').select('id').where('closed', '=', 1);
  if (of) closed = closed.where('namespace', '=', of.namespace).where('name', '=', of.database);
  // SQLite allows no offset without a limit.
  const extra = closed.orderBy('ended_at', 'desc').orderBy('id', 'desc').limit(1_000_000).offset(keep);
  await tx.deleteFrom('incidents').where('id', 'in', extra).execute();
}

export async function readIncidents(db: Db, query: IncidentQuery): Promise<readonly StoredIncident[]> {
  const { id, namespaces, database, category, open, since, until, after, limit } = query;
  if (namespaces?.length === 0) return [];
  let select = db
    .selectFrom('incidents')
    .select(['value', 'acknowledgement'])
    .$if(id !== undefined, (all) => all.select('timeline'));
  if (id !== undefined) select = select.where('id', '=', id);
  if (namespaces !== undefined) select = select.where('namespace', 'in', namespaces);
  if (database !== undefined) select = select.where('name', '=', database);
  if (category !== undefined) select = select.where('category', '=', category);
  if (open) select = select.where('closed', '=', 0);
  if (since !== undefined)
    select = select.where((eb) => eb('ended_at', 'is', null).or('ended_at', '>=', since));
  if (until !== undefined) select = select.where('started_at', '<', until);
  if (after !== undefined)
    select = select.where((eb) =>
      eb(eb.refTuple('started_at', 'id'), '<', eb.tuple(after.startedAt, after.id)),
    );
  const rows = await select.orderBy('started_at', 'desc').orderBy('id', 'desc').limit(limit).execute();
  return rows.map(({ value, acknowledgement, timeline = '[]' }) => ({
    ...JSON.parse(value),
    acknowledgement: JSON.parse(acknowledgement),
    timeline: JSON.parse(timeline),
  }));
}
