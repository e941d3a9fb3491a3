/** The questions before a restore, and before backups are deleted. */

import type { PlanAnswer } from '../../../api/preview.ts';
import { BelayError } from '../../../base/error.ts';
import { formatCount } from '../../../base/units.ts';
import { type ApiObject, hasKind, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { inLine, table } from '../../core/output.ts';
import { lossText, planText } from '../preview/commands.ts';
import { rowsOf } from './rows.ts';

const MAX_LISTED = 20;

export async function confirm({ io, terminal }: Context, consequence: string, fix: string): Promise<void> {
  if (io.ask === null) throw new BelayError('Usage', `this ${consequence}`, { retry: 'never', fix });
  if (await io.ask(inLine(`This ${consequence}. Continue?`))) return;
  terminal.err('nothing was changed');
  throw new Exit(EXIT.failed);
}

export const planOf = ({ client, namespace }: Context, body: unknown): Promise<PlanAnswer> =>
  client.request('POST', '/api/v1/apply', { body, query: { namespace, dryRun: 'plan' } });

/** Does not ask about a Restore that exists, because it never runs again. */
export async function confirmRestore(context: Context, document: unknown): Promise<void> {
  const plan = await planOf(context, document);
  if (plan.destroys === undefined) return;
  if (context.io.ask !== null && !context.quiet) context.terminal.err(planText(plan));
  await confirm(context, `restore ${lossText(plan)}`, 'add --yes to confirm');
}

export async function confirmBackupDeletion(
  context: Context,
  objects: readonly ApiObject[],
  yes: boolean,
): Promise<void> {
  const owned: string[] = [];
  for (const { metadata, spec } of objects.filter((object) => hasKind(object, 'Backup'))) {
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
