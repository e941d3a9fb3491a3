import type { Backup } from '../../../model/kinds/backup.ts';
import type { Loose } from '../../../model/paths.ts';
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

/** The spec of a new database that can hold the backup. `sourceSpec` is absent if its database is gone. */
export function specForBackup(backup: Source, members: number, sourceSpec: unknown, fields: Loose): Loose {
  const spec = { ...cloneShape(backup.status, members), version: cloneSeries(backup), ...fields };
  return backup.type === 'physical' || backup.type === 'snapshot'
    ? withFileLayout(spec, sourceSpec, backup.status.source)
    : spec;
}
