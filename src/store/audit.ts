/** Audit queries and retention. */

import { type Expression, sql } from 'kysely';
import { AUDIT_TYPES } from '../base/access.ts';
import type { AuditQuery, AuditRecord, StoredAuditRecord } from '../engine/audit.ts';
import type { Db, Tx } from './dialect.ts';

export const EQUALITY_FILTERS = ['type', 'actor'] as const;

export async function readAudit(db: Db, query: AuditQuery): Promise<readonly StoredAuditRecord[]> {
  if (query.namespaces?.length === 0) return [];
  let select = db.selectFrom('audit').selectAll();
  for (const column of EQUALITY_FILTERS) {
    const value = query[column];
    if (value !== undefined) select = select.where(column, '=', value);
  }
  const { target } = query;
  if (target?.includes('/'))
    select = select.where((eb) => eb('target', '=', target).or('regarding', '=', target));
  else if (target !== undefined) {
    const ending = `/${target}`;
    const endsWith = (column: string): Expression<boolean> =>
      sql`substr(${sql.ref(column)}, length(${sql.ref(column)}) - ${sql.lit([...target].length)}) = ${ending}`;
    select = select.where((eb) =>
      eb.or([eb('target', '=', target), endsWith('target'), endsWith('regarding')]),
    );
  }
  if (query.namespaces !== undefined) select = select.where('namespace', 'in', query.namespaces);
  if (query.since !== undefined) select = select.where('at', '>=', query.since);
  if (query.until !== undefined) select = select.where('at', '<', query.until);
  if (query.beforeSeq !== undefined) select = select.where('seq', '<', query.beforeSeq);
  return await select
    .orderBy('seq', 'desc')
    .limit(query.limit)
    .offset(query.offset ?? 0)
    .execute();
}

/** Returns the record's `seq`. */
export async function writeAudit(tx: Tx, record: AuditRecord, replaces?: number): Promise<number> {
  if (replaces === undefined)
    return (await tx.insertInto('audit').values(record).returning('seq').executeTakeFirstOrThrow()).seq;
  await tx.updateTable('audit').set(record).where('seq', '=', replaces).execute();
  return replaces;
}

export async function trimAudit(tx: Tx, keep: number): Promise<void> {
  for (const type of AUDIT_TYPES) {
    const newestDropped = tx
      .selectFrom('audit')
      .select('seq')
      .where('type', '=', type)
      .orderBy('seq', 'desc')
      .limit(1)
      .offset(keep);
    await tx.deleteFrom('audit').where('type', '=', type).where('seq', '<=', newestDropped).execute();
  }
}
