import type { Backup } from '../../../model/kinds/backup.ts';
import { type Loose, valueAt } from '../../../model/paths.ts';
import { seriesOf } from '../../../model/series.ts';
import { cloneShape } from '../backup/selection.ts';
import { withFileLayout } from './fileLayout.ts';

interface Source {
  readonly type: string | undefined;
  readonly status: Partial<NonNullable<Backup['status']>>;
}

/** A snapshot needs the binary that wrote its files. Other backups need one that starts with their FCV. */
export const cloneSeries = ({ type, status }: Source): string | undefined =>
  type === 'snapshot' ? seriesOf(status.mongodbVersion ?? '') : status.featureCompatibilityVersion;

const DEFAULT_MEMBERS = 3;

/** No component of a sharded clone is larger than its source's. */
function defaultShape(status: Source['status'], sourceSpec: unknown): Loose {
  const shape = cloneShape(status, DEFAULT_MEMBERS);
  const smaller = ['mongodsPerShardCount', 'configServerCount', 'mongosCount'].flatMap((field) => {
    const count = Number(valueAt(sourceSpec, [field]));
    return count < Number(shape[field]) ? [[field, count] as const] : [];
  });
  // A single process cannot be restarted without downtime.
  const single = smaller.some(([, count]) => count === 1) && { maintenance: { interruption: 'Allowed' } };
  return { ...shape, ...Object.fromEntries(smaller), ...single };
}

/** The spec of a new database that can hold the backup. `sourceSpec` is absent if its database is gone. */
export function specForBackup(
  backup: Source,
  members: number | undefined,
  sourceSpec: unknown,
  fields: Loose,
): Loose {
  const shape =
    members === undefined ? defaultShape(backup.status, sourceSpec) : cloneShape(backup.status, members);
  const spec = { ...shape, version: cloneSeries(backup), ...fields };
  return backup.type === 'physical' || backup.type === 'snapshot'
    ? withFileLayout(spec, sourceSpec, backup.status.source)
    : spec;
}
