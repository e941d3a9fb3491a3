import type { ApiObject } from '../../../api/objects.ts';
import type { Candidate } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';

/** A directory that Belay named ends with a part of its database's uid. */
const OWN_DIRECTORY = /-[0-9a-f]{8}$/;

export const candidateOf = ({ metadata, spec, status = {} }: ApiObject<'Backup'>): Candidate => ({
  name: metadata.name,
  type: spec.type,
  status,
});

/** An import makes up a uid for each storage. Here all backups of one database get the same uid, the real one if it is known. */
export async function listCandidates({ client, namespace }: Context): Promise<readonly Candidate[]> {
  const all = (await listAll(client, 'backups', namespace)).map(candidateOf);
  const uids = new Map<string | undefined, string>();
  for (const { prefix = '', source } of all.map(({ status }) => status))
    if (source && OWN_DIRECTORY.test(prefix) && !(uids.has(prefix) && source.uid.startsWith('imported/')))
      uids.set(prefix, source.uid);
  return all.map((backup) => {
    const { prefix, source } = backup.status;
    const uid = uids.get(prefix);
    return source && uid ? { ...backup, status: { ...backup.status, source: { ...source, uid } } } : backup;
  });
}
