import type { ApiObject } from '../../../api/objects.ts';
import { hasCode, refused } from '../../../base/error.ts';
import { SELFTEST_LABEL } from '../../../model/kinds/selftest.ts';
import { type ApiClient, getObject, hasKind, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { commonSpec, isMarked, type Platform } from './platform.ts';

/** Returns the object's name, with the reason if it cannot be deleted yet, like a Restore that is still ending. */
export async function requestDeletion(client: ApiClient, plural: string, object: ApiObject): Promise<string> {
  const { namespace, name, deletionTimestamp } = object.metadata;
  try {
    if (deletionTimestamp === undefined)
      await client.call('DELETE namespaces/{ns}/{plural}/{name}', {
        params: { ns: namespace, plural, name },
        query:
          hasKind(object, 'MongoDB') && object.spec.backup?.recoveryWindow ? { deleteBackups: true } : {},
      });
  } catch (error) {
    if (hasCode(error, 'Refused')) return `${plural}/${name} (${error.message})`;
    if (!hasCode(error, 'NotFound')) throw error;
  }
  return `${plural}/${name}`;
}

const databaseName = (run: string): string => `selftest-${run}`;

export const onHosts = ({ client, namespace }: Context): Platform => ({
  name: 'hosts',
  databaseName,
  async storage(name) {
    const { spec, status } = await getObject(client, 'backupstorages', namespace, name);
    if (status?.phase !== 'Failed') return spec;
    throw refused(`BackupStorage ${name} is Failed: ${status.message}`);
  },
  create: (request) =>
    client.call('POST namespaces/{ns}/mongodb', {
      params: { ns: namespace },
      body: {
        apiVersion: 'belay.dev/v1',
        kind: 'MongoDB',
        metadata: { name: databaseName(request.run), labels: { [SELFTEST_LABEL]: request.run } },
        spec: {
          ...commonSpec(request),
          resources: { memory: request.memory },
          placement: { hosts: request.hosts },
        },
      },
    }),
  pending: async () => null,
  owns: isMarked,
  async remove(run) {
    const databases = (await listAll(client, 'mongodb', namespace)).filter((one) => isMarked(one, run));
    return Promise.all(databases.map((one) => requestDeletion(client, 'mongodb', one)));
  },
});
