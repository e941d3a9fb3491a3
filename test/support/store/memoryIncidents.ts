import type { IncidentQuery, StoredIncident } from '../../../src/engine/incidents.ts';
import type { Batch } from '../../../src/engine/store.ts';
import type { StoreLimits } from '../../../src/store/limits.ts';
import type { MemoryWrite } from './memoryTables.ts';

type Place = Pick<StoredIncident, 'startedAt' | 'id'>;
const byId = (a: Place, b: Place): number => Number(a.id < b.id) - Number(a.id > b.id);
const newestFirst = (a: Place, b: Place): number => b.startedAt - a.startedAt || byId(a, b);

export const extraIncidents = (all: Iterable<StoredIncident>, keep: number): readonly StoredIncident[] =>
  [...all]
    .filter(({ tracked }) => tracked === null)
    .sort((a, b) => Number(b.endedAt) - Number(a.endedAt) || byId(a, b))
    .slice(keep);

export function writeIncidents(
  write: MemoryWrite,
  { incidents = [], acknowledge }: Batch,
  limits: StoreLimits,
): void {
  const table = write.disk.incidents;
  for (const incident of incidents) {
    const { id, namespace, database, tracked } = incident;
    write.set(table, id, { ...incident, acknowledgement: table.get(id)?.acknowledgement ?? null });
    if (tracked !== null) continue;
    const own = [...table.values()].filter((row) => row.namespace === namespace && row.database === database);
    for (const extra of extraIncidents(own, limits.incidentsPerDatabase)) write.trim(table, extra.id);
  }
  const row = acknowledge && table.get(acknowledge.id);
  if (row) write.set(table, row.id, { ...row, acknowledgement: acknowledge.value });
}

export const filterIncidents = (
  all: Iterable<StoredIncident>,
  query: IncidentQuery,
): readonly StoredIncident[] =>
  [...all]
    .filter(
      (row) =>
        row.database === (query.database ?? row.database) &&
        row.id === (query.id ?? row.id) &&
        row.category === (query.category ?? row.category) &&
        query.namespaces?.includes(row.namespace) !== false &&
        !(query.open && row.tracked === null) &&
        (row.endedAt ?? Infinity) >= (query.since ?? 0) &&
        row.startedAt < (query.until ?? Infinity) &&
        (query.after === undefined || newestFirst(query.after, row) < 0),
    )
    .sort(newestFirst)
    .slice(0, query.limit)
    .map((row) => (query.id === undefined ? { ...row, timeline: [] } : row));
