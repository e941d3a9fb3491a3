/** `belay access`. */

import { accessNotes } from '../../../api/lockOutText.ts';
import { type Context, printData, structured, warn } from '../../core/context.ts';
import { table } from '../../core/output.ts';

/** Without -n, covers everything that the caller administers. */
export async function listAccess(context: Context, isOneNamespace: boolean): Promise<void> {
  const { client, terminal, output } = context;
  const list = await client.call('GET access', {
    query: { namespace: isOneNamespace ? context.namespace : undefined },
  });
  for (const { namespace, database, reason } of list.unknown)
    warn(context, `the users of ${namespace}/${database} are not all listed: ${reason}`);
  if (structured(context)) return printData(context, list);
  if (list.items.length === 0) return terminal.err('no users or certificates found');
  const isWide = output === 'wide';
  const rows = list.items.map((entry) => [
    entry.kind,
    entry.namespace ?? '–',
    entry.id,
    entry.name,
    accessNotes(entry).join(', ') || '–',
    ...(isWide ? [entry.createdBy ?? '–', entry.expiresAt ?? 'never'] : []),
    entry.rights || '–',
  ]);
  terminal.out(
    table(
      ['KIND', 'NAMESPACE', 'ID', 'NAME', 'NOTES', ...(isWide ? ['CREATED BY', 'EXPIRES'] : []), 'RIGHTS'],
      rows,
    ),
  );
}
