/** The expiry in `belay describe backup`, which depends on the database and its other backups. */

import type { ApiObject } from '../../../api/objects.ts';
import { ignoring } from '../../../base/error.ts';
import { formatMoment } from '../../../base/units.ts';
import { expectedExpiry } from '../../../mongodb/plan/preview/expiry.ts';
import { desiredBackup } from '../../../mongodb/plan/protection/backup/desired.ts';
import type { Context } from '../../core/context.ts';
import type { Field } from './fields.ts';
export async function expiryFields(
  { client, now }: Context,
  backup: ApiObject<'Backup'>,
): Promise<readonly Field[]> {
  const { metadata, spec, status } = backup;
  if (status?.state !== 'Succeeded') return [];
  const params = { ns: metadata.namespace ?? 'default', name: spec.mongodbResourceRef.name };
  const database = await client
    .call('GET namespaces/{ns}/mongodb/{name}', { params })
    .catch(ignoring('NotFound'));
  if (!database || database.metadata.uid !== status.source?.uid) return [];
  const query = { kind: 'Backup', limit: 1000 } as const;
  const { items } = await client.call('GET namespaces/{ns}/mongodb/{name}/related', { params, query });
  const all = items.filter((item) => item.kind === 'Backup');
  const at = expectedExpiry(backup, all, desiredBackup(database.spec, params.name).backup, now());
  return [['Kept until', Number.isFinite(at) ? `about ${formatMoment(at)}` : 'it is deleted']];
}
