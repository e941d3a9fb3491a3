/** What a deletion asks and says about backups. */

import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { judgeLosses } from '../../../base/losses.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { formatCount, formatMoment } from '../../../base/units.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { lossesOf } from '../../../mongodb/plan/losses/losses.ts';
import { reachOf, selectBackup } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { listAll } from '../../core/connection/client.ts';
import { type Context, inform } from '../../core/context.ts';
import type { LossOptions } from '../../core/input/losses.ts';
import { table } from '../../core/output.ts';
import { rowsOf } from './rows.ts';

const MAX_LISTED = 20;

/**
 * What the deletion of these Backups loses. The control plane lists the same for one Backup at a time, and so cannot show a time that
 * two of them restore.
 */
export async function lossesOfBackups(
  context: Context,
  backups: readonly ApiObject<'Backup'>[],
  { keepBackups = false, acceptLoss }: LossOptions & { readonly keepBackups?: boolean },
): Promise<readonly Loss[]> {
  const losses: Loss[] = [];
  for (const [namespace, own] of Map.groupBy(backups, ({ metadata }) => metadata.namespace)) {
    const all = await listAll(context.client, 'backups', namespace);
    const databases = await listAll(context.client, 'mongodb', namespace);
    const deleted = all.filter(({ metadata }) => own.some((each) => each.metadata.uid === metadata.uid));
    losses.push(...lossesOf({ type: 'DeleteBackups', deleted, all, databases, keepsFiles: keepBackups }));
  }
  for (const { metadata } of keepBackups ? [] : backups)
    if (!metadata.finalizers?.length)
      inform(context, `backup ${metadata.name} was imported, so its files stay on the storage`);
  return judgeLosses(losses, { acceptLoss });
}

export async function backupsOf(
  { client }: Context,
  databases: readonly ApiObject[],
): Promise<readonly ApiObject<'Backup'>[]> {
  const backups: ApiObject<'Backup'>[] = [];
  for (const namespace of new Set(databases.map(({ metadata }) => metadata.namespace)))
    backups.push(...(await listAll(client, 'backups', namespace)));
  return backups.filter((backup) => databases.some((database) => isBackupOf(backup, database)));
}

export const isBackupOf = ({ status }: ApiObject<'Backup'>, { metadata }: ApiObject): boolean =>
  status?.source?.uid === metadata.uid;

/** The databases that have backups, or an oplog archive that their deletion completes. */
export const recoverableAmong = (
  databases: readonly ApiObject<'MongoDB'>[],
  backups: readonly ApiObject<'Backup'>[],
): readonly ApiObject<'MongoDB'>[] =>
  databases.filter(
    (database) =>
      database.spec.backup?.recoveryWindow !== undefined ||
      backups.some((backup) => isBackupOf(backup, database)),
  );

/** Says how to bring a database back, and how to delete its backups. */
export async function reportKeptBackups(context: Context, database: ApiObject<'MongoDB'>): Promise<void> {
  const { namespace, name } = database.metadata;
  const backups = await backupsOf(context, [database]);
  if (backups.length === 0) return;
  const candidates = backups.map(({ metadata, status = {} }) => ({ name: metadata.name, status }));
  const best = selectBackup(candidates, { database: name, latest: true });
  const { err } = context.terminal;
  err(
    `kept ${formatCount(backups.length, 'backup')} of ${name}${best.ok ? `, restorable up to ${formatMoment(reachOf(best.value))}` : ''}`,
  );
  const [purpose, clone] = isBackupsOnlySpec(database.spec)
    ? ['to restore a copy', `${name}-copy`]
    : ['to bring it back', name];
  const time =
    best.ok && best.value.status.restorableUntil === undefined && !best.value.status.continuous
      ? []
      : ['--time', 'latest'];
  if (best.ok && database.spec.kubernetes === undefined) {
    err(
      `${purpose}: ${belay(namespace, 'restore', 'clone', name, clone, '--backup', best.value.name, ...time)}`,
    );
    const { mode, certsSecretPrefix } = database.spec.security.tls;
    if (clone === name && mode !== 'disabled' && certsSecretPrefix === undefined)
      err('  it then has a new CA, and its clients must get that certificate');
  }
  const storage = best.ok && best.value.status.continuous ? best.value.status.storage : undefined;
  if (storage !== undefined && clone === name && database.spec.kubernetes === undefined)
    err(
      `to recover it with its users and CA, as an admin: ${belay(namespace, 'restore', 'recover', name, '--storage', storage)}`,
    );
  err(`to delete its backups: ${belay(namespace, 'backup', 'delete', '--of-deleted', name)}`);
}

/** Prints the backups that are deleted with their databases. */
export function listAffectedBackups(context: Context, backups: readonly ApiObject[]): void {
  if (backups.length === 0 || context.quiet) return;
  const { headings, rows } = rowsOf('Backup', backups.slice(-MAX_LISTED), false, false, context.now());
  context.terminal.err(
    `Deleting the database also deletes ${formatCount(backups.length, 'backup')} and any saved oplog:`,
  );
  context.terminal.err(table(headings, rows));
  if (backups.length > rows.length) context.terminal.err(`and ${backups.length - rows.length} more`);
}
