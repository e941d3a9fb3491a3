/** Audit queries and retention of the in-memory store. */

import { AUDIT_TYPES } from '../../../src/base/access.ts';
import type { AuditQuery, StoredAuditRecord } from '../../../src/engine/audit.ts';
import { EQUALITY_FILTERS } from '../../../src/store/audit.ts';

export const filterAudit = (
  records: Iterable<StoredAuditRecord>,
  query: AuditQuery,
): readonly StoredAuditRecord[] =>
  [...records]
    .filter((record) =>
      EQUALITY_FILTERS.every((key) => query[key] === undefined || query[key] === record[key]),
    )
    .filter(({ target, regarding }) =>
      [target, regarding, undefined, target.split('/').at(-1), regarding?.split('/').at(-1)].includes(
        query.target,
      ),
    )
    .filter(({ namespace }) => query.namespaces?.some((wanted) => wanted === namespace) ?? true)
    .filter(({ at }) => at >= (query.since ?? -Infinity) && at < (query.until ?? Infinity))
    .filter(({ seq }) => seq < (query.beforeSeq ?? Infinity))
    .reverse()
    .slice(query.offset)
    .slice(0, query.limit);

export function trimMemoryAudit(records: Map<string, StoredAuditRecord>, keep: number): void {
  for (const type of AUDIT_TYPES)
    for (const { seq } of filterAudit(records.values(), { type, limit: Infinity }).slice(keep))
      records.delete(String(seq));
}
