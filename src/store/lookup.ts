/** Queries that run in every reconcile. Building such a query costs more than SQLite's lookup, so it is compiled once. */
import { type CompiledQuery, type DialectAdapter, type RawBuilder, type Selectable, sql } from 'kysely';
import type { Db, Tx } from './dialect.ts';
import type { Tables } from './schema.ts';

/** Returns a function that runs the statement with other values for its parameters. */
export function precompiled<Row>(
  statement: RawBuilder<Row>,
): (db: Db | Tx, parameters: readonly unknown[]) => Promise<readonly Row[]> {
  const compiled = new WeakMap<DialectAdapter, CompiledQuery<Row>>();
  return async (db, parameters) => {
    const { adapter } = db.getExecutor();
    const query = compiled.get(adapter) ?? statement.compile(db);
    compiled.set(adapter, query);
    return (await db.executeQuery<Row>({ ...query, parameters })).rows;
  };
}

/** Returns a function that reads the row with the given values of `columns`. */
export function rowByKey<Table extends keyof Tables>(
  table: Table,
  ...columns: readonly (keyof Tables[Table] & string)[]
): (db: Db | Tx, ...key: readonly string[]) => Promise<Selectable<Tables[Table]> | undefined> {
  const conditions = columns.map((column) => sql`${sql.ref(column)} = ${''}`);
  const rows = precompiled<Selectable<Tables[Table]>>(
    sql`select * from ${sql.table(table)} where ${sql.join(conditions, sql` and `)}`,
  );
  return async (db, ...key) => (await rows(db, key))[0];
}
