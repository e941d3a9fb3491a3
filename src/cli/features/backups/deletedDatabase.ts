/** The backups that have outlived their database. */
import { belay } from '../../../base/commandLine.ts';
import { refused } from '../../../base/error.ts';
import { DELETED_SOURCE_ANNOTATION } from '../../../model/kinds/deletion.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import { type Loose, mapAt } from '../../../model/schema/paths.ts';
import type { Candidate } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { cloneSeries } from '../../../mongodb/plan/protection/restore/cloneSpec.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { isBackupOf } from '../resources/backupDeletion.ts';

/** They applied only to the creation, or would keep the clone from starting. */
const NOT_CLONED = ['adoption', 'featureCompatibilityVersion', 'paused', 'suspend'];

/** The settings of the backup's database, if its deletion has recorded them. */
export async function deletedSource(
  { client, namespace }: Context,
  { name, type, status }: Candidate,
): Promise<{ readonly labels: Loose; readonly spec: Loose } | undefined> {
  const { metadata } = await getObject(client, 'backups', namespace, name);
  const record: unknown = JSON.parse(metadata.annotations?.[DELETED_SOURCE_ANNOTATION] ?? 'null');
  if (record === null) return undefined;
  const spec = Object.fromEntries(
    Object.entries(mapAt(record, 'spec')).filter(([field]) => !NOT_CLONED.includes(field)),
  );
  const version = cloneSeries({ type, status });
  return {
    labels: mapAt(record, 'labels'),
    spec: seriesOf(String(spec['version'])) === version ? spec : { ...spec, version },
  };
}

/** Never those of an existing database with this name, or imported ones, whose database may run elsewhere. */
export async function backupsOfDeleted(
  { client, namespace }: Context,
  name: string,
): Promise<readonly string[]> {
  const backups = await listAll(client, 'backups', namespace);
  const existing = await listAll(client, 'mongodb', namespace);
  const names = backups
    .filter(({ metadata, status }) => status?.source?.name === name && metadata.finalizers?.length)
    .filter((backup) => !existing.some((database) => isBackupOf(backup, database)))
    .map(({ metadata }) => metadata.name);
  if (names.length > 0) return names;
  throw refused(
    `no deleted database named ${name} has backups`,
    `list the backups with: ${belay(namespace, 'backup', 'list')}`,
  );
}
