/** Reads by primary key. These run several times per reconcile, and building the query costs more than SQLite's lookup. */
import { type CompiledQuery, type DialectAdapter, type Selectable, sql } from 'kysely';
import type { Db, Tx } from './dialect.ts';
import type { Tables } from './schema.ts';

/** Returns a function that reads the row with the given values of `columns`. The query is compiled once per database. */
export function rowByKey<Table extends keyof Tables>(
  table: Table,
  ...columns: readonly (keyof Tables[Table] & string)[]
): (db: Db | Tx, ...key: readonly string[]) => Promise<Selectable<Tables[Table]> | undefined> {
  type Row = Selectable<Tables[Table]>;
  const conditions = columns.map((column) => sql`${sql.ref(column)} = ${''}`);
  const select = sql<Row>`select * from ${sql.table(table)} where ${sql.join(conditions, sql` and `)}`;
  const compiled = new WeakMap<DialectAdapter, CompiledQuery<Row>>();
  return async (db, ...parameters) => {
    const { adapter } = db.getExecutor();
    const query = compiled.get(adapter) ?? select.compile(db);
    compiled.set(adapter, query);
    return (await db.executeQuery<Row>({ ...query, parameters })).rows[0];
  };
}
