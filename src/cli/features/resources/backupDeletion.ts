/** The questions that are asked before backups are deleted. */

import type { ApiObject } from '../../../api/objects.ts';
import { formatCount } from '../../../base/units.ts';
import { timeLostWith } from '../../../mongodb/plan/preview/lostTime.ts';
import { hasKind, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { confirm } from '../../core/input/confirm.ts';
import { table } from '../../core/output.ts';
import { rowsOf } from './rows.ts';

const MAX_LISTED = 20;

async function warnOfLostTime(context: Context, deleted: readonly ApiObject<'Backup'>[]): Promise<void> {
  const snapshots = deleted.filter(
    ({ metadata, status }) => status?.continuous && metadata.finalizers?.length,
  );
  for (const [namespace, own] of Map.groupBy(snapshots, ({ metadata }) => metadata.namespace)) {
    const remaining = (await listAll(context.client, 'backups', namespace)).filter((backup) =>
      deleted.every(({ metadata }) => metadata.uid !== backup.metadata.uid),
    );
    for (const snapshot of own) {
      const lost = timeLostWith(snapshot, remaining);
      if (lost) context.terminal.err(`warning: deleting ${snapshot.metadata.name} loses ${lost}`);
    }
  }
}

export async function confirmBackupDeletion(
  context: Context,
  objects: readonly ApiObject[],
  yes: boolean,
): Promise<void> {
  const owned: string[] = [];
  const backups = objects.filter((object) => hasKind(object, 'Backup'));
  if (!context.quiet) await warnOfLostTime(context, backups);
  for (const { metadata, spec } of backups) {
    if (metadata.finalizers?.length)
      owned.push(`${metadata.namespace}/${metadata.name} of database ${spec.mongodbResourceRef.name}`);
    else if (!context.quiet)
      context.terminal.err(`backup ${metadata.name} was imported, so its files stay on the storage`);
  }
  if (owned.length > 0 && !yes)
    await confirm(
      context,
      `permanently deletes the files of backup ${owned.join(', ')}`,
      'add --yes, or --keep-backups to keep the files',
    );
}

/** Prints the backups that are deleted with the databases among `objects`, and returns their number. */
export async function listAffectedBackups(context: Context, objects: readonly ApiObject[]): Promise<number> {
  const databases = objects.filter(({ kind }) => kind === 'MongoDB').map(({ metadata }) => metadata);
  const backups: ApiObject[] = [];
  for (const namespace of new Set(databases.map((database) => database.namespace)))
    for (const backup of await listAll(context.client, 'backups', namespace))
      if (databases.some(({ uid }) => uid === backup.status?.source?.uid)) backups.push(backup);
  if (backups.length === 0 || context.quiet) return backups.length;
  const { headings, rows } = rowsOf('Backup', backups.slice(-MAX_LISTED), false, false, context.now());
  context.terminal.err(
    `Deleting the database also deletes ${formatCount(backups.length, 'backup')} and any saved oplog, unless you pass --keep-backups:`,
  );
  context.terminal.err(table(headings, rows));
  if (backups.length > rows.length) context.terminal.err(`and ${backups.length - rows.length} more`);
  return backups.length;
}
