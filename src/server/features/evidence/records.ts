/**
 * Stores the evidence of a database's backups by its name, so that it outlasts the backups, the drills and the database. One
 * object has the ranges, and one for each month the tests.
 */

import type { BackupTest } from '../../../api/backupReport.ts';
import { equalValues } from '../../../base/equal.ts';
import { ignoring } from '../../../base/error.ts';
import { DAY, HOUR, type Millis } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import { listAll } from '../../../engine/listAll.ts';
import { isKind, type ObjectKey, type Store, type StoredObject } from '../../../engine/store.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { type DrillDeps, objectsOf } from '../drills/objects.ts';
import { type Range, rangesOf, testOf, withRanges, withTests } from './evidence.ts';

const KIND = 'BackupEvidence';
const RANGES = 'ranges';
/** 400 days touch 15 months. The others leave room for those of a wrong clock. */
const MAX_MONTHS = 18;
const KEPT_AFTER_DELETION: Millis = 400 * DAY;

interface Part {
  readonly ranges?: readonly Range[];
  readonly tests?: readonly BackupTest[];
}

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [KIND]: { spec: Part; status: never };
  }
}

type Database = Omit<ObjectKey, 'kind'>;

/** Ordered by name, so the months are oldest first. */
export const partsOf = (
  store: Store,
  { namespace, name }: Database,
): Promise<readonly StoredObject<typeof KIND>[]> =>
  listAll(store, KIND, { namespace, labelSelector: `database=${name}` });

/** Returns whether the part is new. A concurrent change throws, and the task runs again. */
async function change(
  store: Store,
  database: Database,
  part: string,
  next: (stored: Part) => Part,
): Promise<boolean> {
  const key = { kind: KIND, namespace: database.namespace, name: `${database.name}.${part}` } as const;
  const stored = await store.get(key);
  const spec = next(stored?.spec ?? {});
  if (stored === null) await store.create({ ...key, labels: { database: database.name, part }, spec });
  else if (!equalValues(spec, stored.spec))
    await store.update(key, { spec }, stored.metadata.resourceVersion);
  return stored === null;
}

async function remove(store: Store, parts: readonly StoredObject[]): Promise<void> {
  for (const part of parts) await store.update(keyOf(part), { delete: true }).catch(ignoring('NotFound'));
}

async function record(deps: DrillDeps, object: StoredObject<'MongoDB'>): Promise<void> {
  const { store, archiveEnds } = deps;
  const { metadata: database } = object;
  const ranges = rangesOf(archiveEnds.current(object));
  const tests = [
    ...objectsOf(deps, 'Backup', database),
    ...objectsOf(deps, 'RestoreDrill', database),
  ].flatMap(testOf);
  if (ranges.length + tests.length === 0) return;
  await change(store, database, RANGES, (stored) => ({ ranges: withRanges(stored.ranges ?? [], ranges) }));
  let hasNewMonth = false;
  for (const [month, own] of Map.groupBy(tests, ({ at }) => at.slice(0, 7)))
    if (await change(store, database, month, (stored) => ({ tests: withTests(stored.tests ?? [], own) })))
      hasNewMonth = true;
  if (!hasNewMonth) return;
  const months = (await partsOf(store, database)).filter(({ spec }) => spec.tests);
  await remove(store, months.slice(0, -MAX_MONTHS));
}

async function expireDeleted({ store, clock }: DrillDeps): Promise<void> {
  for (const { metadata, spec } of await listAll(store, KIND, { labelSelector: `part=${RANGES}` })) {
    const database = { namespace: metadata.namespace, name: metadata.labels['database']! };
    if (await store.get({ kind: 'MongoDB', ...database })) continue;
    const parts = await partsOf(store, database);
    const tested = parts.map((part) => Date.parse(part.spec.tests?.at(-1)?.at ?? '') || 0);
    if (clock.now() - Math.max(spec.ranges?.at(-1)?.to ?? 0, ...tested) > KEPT_AFTER_DELETION)
      await remove(store, parts);
  }
}

/** Adds the tasks that record the evidence. Call it before the engine opens. */
export function keepEvidence(deps: DrillDeps): void {
  const { engine, clock } = deps;
  const recordNow = engine.tasks.add({
    name: 'backup evidence',
    kind: 'MongoDB',
    run: async ({ object }) => {
      await record(deps, object);
      return clock.now() + HOUR;
    },
  });
  // The next proof of a snapshot replaces its result.
  engine.informer.onChange(({ before, after }) => {
    if (!isKind(after, 'Backup') && !isKind(after, 'RestoreDrill')) return;
    const earlier = before === null ? [] : testOf(before as typeof after);
    if (!equalValues(testOf(after), earlier)) recordNow(engine.informer.get(databaseKeyOf(after)));
  });
  engine.tasks.repeat('backup evidence of deleted databases', DAY, () => expireDeleted(deps));
}
