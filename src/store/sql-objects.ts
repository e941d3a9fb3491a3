/** Objects and their changes in SQL. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { sql } from 'kysely';
import type {
  ListQuery,
  NewObject,
  ObjectChange,
  ObjectEvent,
  ObjectKey,
  ObjectList,
  StoredObject,
} from '../engine/store.ts';
import type { Db, Tx } from './dialect.ts';
import { alreadyExists, conflict, describeKey, notFound } from './errors.ts';
import { precompiled, rowByKey } from './lookup.ts';
import { decodePosition, encodePosition } from './paging.ts';
import { applyChange, type Draft, draftOf, numbered, type Outcome } from './rules.ts';
import type { ObjectsTable } from './schema.ts';
import { parseSelector } from './selector.ts';
import { deleteBlocksOf } from './sql-metrics.ts';
import type { ChangeFilter, ChangeSlice } from './watch.ts';
import type { Write } from './write.ts';

const objectRow = rowByKey('objects', 'kind', 'namespace', 'name');
/** Setting a key column makes SQLite rewrite its index entries, even if the value is unchanged. */
const CHANGING = [
  'generation',
  'version',
  'labels',
  'annotations',
  'finalizers',
  'deleted_at',
  'spec',
  'status',
  'results',
] as const;
const updateRow = precompiled(
  sql`update objects set ${sql.join(CHANGING.map((column) => sql`${sql.ref(column)} = ${''}`))} where uid = ${''}`,
);
const insertChange = precompiled(
  sql`insert into changes (version, type, kind, namespace, object) values (${sql.join(Array(5).fill(''))})`,
);

/** Reads one object. */
export async function readObject(db: Db | Tx, key: ObjectKey): Promise<StoredObject | null> {
  const row = await objectRow(db, key.kind, key.namespace, key.name);
  return row === undefined ? null : decodeObject(row);
}

/** Reads pages in the order of namespace and name, a chunk at a time so that others get their turn. */
export async function listObjects(db: Db, query: ListQuery, chunk: number): Promise<ObjectList> {
  const matches = parseSelector(query.labelSelector);
  const start = query.continue === undefined ? null : decodePosition(query.continue);
  // Read before the rows: a watch from here may repeat what the rows show already, but misses nothing.
  const version = start?.version ?? (await headOf(db));
  const items: StoredObject[] = [];
  const limit = query.limit ?? Number.POSITIVE_INFINITY;
  let after: { readonly namespace: string; readonly name: string } | null = start;
  // One more row than the limit tells whether the list continues. A selector may need many more.
  for (let size = Math.min(limit + 1, chunk); ; size = Math.min(2 * size, chunk)) {
    const rows = await readChunk(db, query, after, size);
    for (const row of rows) {
      if (!matches(JSON.parse(row.labels))) continue;
      if (items.length >= limit) return page(items, version, true);
      items.push(decodeObject(row));
    }
    if (rows.length < size) return page(items, version, false);
    after = rows.at(-1) as ObjectsTable;
    await nextTurn();
  }
}

function page(items: readonly StoredObject[], version: number, more: boolean): ObjectList {
  const last = items.at(-1)?.metadata;
  const next =
    more && last !== undefined
      ? encodePosition({ namespace: last.namespace, name: last.name, version })
      : null;
  return { items, continue: next, resourceVersion: String(version) };
}

async function readChunk(
  db: Db,
  query: ListQuery,
  after: { readonly namespace: string; readonly name: string } | null,
  chunk: number,
): Promise<readonly ObjectsTable[]> {
  let select = db.selectFrom('objects').selectAll().where('kind', '=', query.kind);
  if (query.namespaces?.length === 0) return [];
  if (query.namespaces !== undefined) select = select.where('namespace', 'in', query.namespaces);
  if (query.namespace !== undefined) select = select.where('namespace', '=', query.namespace);
  if (after !== null) {
    const { namespace, name } = after;
    select = select.where((eb) => eb(eb.refTuple('namespace', 'name'), '>', eb.tuple(namespace, name)));
  }
  return await select.orderBy('namespace').orderBy('name').limit(chunk).execute();
}

async function headOf(db: Db): Promise<number> {
  return (await db.selectFrom('sequence').select('version').executeTakeFirstOrThrow()).version;
}

/** `AlreadyExists` (never). */
export async function createObject(write: Write, input: NewObject, uid: string): Promise<StoredObject> {
  if ((await readObject(write.tx, input)) !== null) throw alreadyExists(describeKey(input));
  return await save(write, 'ADDED', draftOf(input, uid, write.now, write.limits.valueBytes));
}

/** `NotFound`, `Conflict` (never). */
export async function updateObject(
  write: Write,
  key: ObjectKey,
  change: ObjectChange,
  expect: string | undefined,
): Promise<StoredObject | null> {
  const current = await readObject(write.tx, key);
  if (current === null) throw notFound(describeKey(key));
  const found = current.metadata.resourceVersion;
  if (expect !== undefined && expect !== found) throw conflict(describeKey(key), expect, found);
  return await settle(write, current, applyChange(current, change, write.now, write.limits.valueBytes));
}

/** Writes what a rule made of an object; null when it went. */
export async function settle(
  write: Write,
  current: StoredObject,
  outcome: Outcome,
): Promise<StoredObject | null> {
  switch (outcome.kind) {
    case 'same':
      return current;
    case 'modified':
      return await save(write, 'MODIFIED', outcome.draft);
    case 'removed':
      await save(write, 'DELETED', current);
      if (current.kind === 'MongoDB') await deleteBlocksOf(write.tx, current.metadata.uid);
      return null;
  }
}

async function save(write: Write, type: ObjectEvent['type'], draft: Draft): Promise<StoredObject> {
  const version = await write.nextVersion();
  const object = numbered(draft, version);
  const { tx } = write;
  const row = encodeObject(object, version);
  const { kind, namespace, uid } = row;
  if (type === 'ADDED') await tx.insertInto('objects').values(row).execute();
  else if (type === 'DELETED') await tx.deleteFrom('objects').where('uid', '=', uid).execute();
  else await updateRow(tx, [...CHANGING.map((column) => row[column]), uid]);
  await insertChange(tx, [version, type, kind, namespace, JSON.stringify(object)]);
  write.count(2);
  return object;
}

/** The slice of changes for watchers, with its bounds, in one statement and so in one snapshot. */
export async function readChanges(
  db: Db,
  after: number,
  filter: ChangeFilter,
  limit: number,
): Promise<ChangeSlice> {
  const { kinds, namespace } = filter;
  // With these conditions in the join, SQLite would build an index of all changes for each call.
  let wanted = db.selectFrom('changes').select(['version', 'type', 'object']).where('version', '>', after);
  if (kinds !== undefined) wanted = wanted.where('kind', 'in', kinds.length === 0 ? [''] : [...kinds]);
  if (namespace !== undefined) wanted = wanted.where('namespace', '=', namespace);
  const rows = await db
    .selectFrom('sequence as s')
    .leftJoin(wanted.orderBy('version').limit(limit).as('c'), (join) => join.onTrue())
    .select(['s.version as head', 's.kept', 'c.version', 'c.type', 'c.object'])
    .orderBy('c.version')
    .execute();
  const changes = rows.flatMap((row) =>
    row.version === null ? [] : [{ version: row.version, event: decodeChange(row.type, row.object) }],
  );
  return { head: rows[0]?.head ?? 0, kept: rows[0]?.kept ?? 0, changes };
}

function decodeChange(type: string | null, json: string | null): ObjectEvent {
  return { type: type as ObjectEvent['type'], object: JSON.parse(json ?? 'null') as StoredObject };
}

function encodeObject(object: StoredObject, version: number): ObjectsTable {
  const { metadata } = object;
  const json = (value: unknown): string => JSON.stringify(value ?? null);
  return {
    kind: object.kind,
    namespace: metadata.namespace,
    name: metadata.name,
    uid: metadata.uid,
    generation: metadata.generation,
    version,
    labels: json(metadata.labels),
    annotations: json(metadata.annotations),
    finalizers: json(metadata.finalizers),
    created_at: metadata.creationTimestamp,
    deleted_at: metadata.deletionTimestamp,
    spec: json(object.spec),
    status: json(object.status),
    results: object.results ? json(object.results) : null,
  };
}

function decodeObject(row: ObjectsTable): StoredObject {
  return {
    kind: row.kind,
    metadata: {
      namespace: row.namespace,
      name: row.name,
      uid: row.uid,
      generation: row.generation,
      resourceVersion: String(row.version),
      labels: JSON.parse(row.labels) as Record<string, string>,
      annotations: JSON.parse(row.annotations) as Record<string, string>,
      creationTimestamp: row.created_at,
      deletionTimestamp: row.deleted_at,
      finalizers: JSON.parse(row.finalizers) as string[],
    },
    spec: JSON.parse(row.spec),
    status: JSON.parse(row.status),
    ...(row.results && { results: JSON.parse(row.results) }),
  };
}
