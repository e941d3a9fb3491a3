/** Deletes the marked objects, and reads back that they and their files are gone. */
import { MINUTE, type Millis } from '../../base/units.ts';
import { SELFTEST_LABEL } from '../../model/selftest.ts';
import { type ApiClient, type ApiList, type ApiObject, listAll, objectPath } from '../connection/client.ts';
import type { Attempt, Check } from './checklist.ts';
import { requestDeletion } from './hosts.ts';
import { ignoreNotFound, isMarked, type Platform } from './platform.ts';
import { statusText } from './scratch.ts';

/** Longer than the control plane's own limit. */
const LISTING: Millis = 5 * MINUTE;
const FIRST_BACKUP: Millis = MINUTE;

interface Scope {
  readonly api: ApiClient;
  readonly namespace: string;
}
interface Folder {
  readonly storage?: string | undefined;
  readonly prefix?: string | undefined;
}

/** The backups in a database's directory, read from the storage. Null if it has neither backups nor oplog. */
export async function storedBackups(
  { api, namespace }: Scope,
  { storage = '', prefix = '' }: Folder,
): Promise<readonly string[] | null> {
  const path = objectPath('backupstorages', namespace, storage);
  try {
    const { items } = await api.request<ApiList<ApiObject<'Backup'>>>('GET', `${path}/contents`, {
      query: { source: prefix },
      signal: AbortSignal.timeout(LISTING),
    });
    return items.map(({ status }) => status?.pbmName ?? '');
  } catch (error) {
    ignoreNotFound(error);
    // The answer is the same for a missing storage.
    await api.get(path);
    return null;
  }
}

/** `run` is undefined for all runs. */
export async function removeAll(
  scope: Scope,
  platform: Platform,
  run: string | undefined,
  attempt: Attempt,
): ReturnType<Check> {
  const { api, namespace } = scope;
  /** The run of each database, by uid. */
  const runs = new Map<string, string>();
  const folders = new Map<string, Folder>();
  const removed = new Set<string>();
  let foundOthers = false;
  const began = performance.now();

  await attempt.until('the deletion', async () => {
    const databases = (await listAll(api, 'mongodb', namespace)).filter((one) => platform.owns(one, run));
    for (const { metadata } of databases) runs.set(metadata.uid, run ?? 'abandoned');
    const backups = (await listAll(api, 'backups', namespace)).filter(
      (one) => isMarked(one, run) || runs.has(one.status?.source?.uid ?? ''),
    );
    for (const backup of backups) {
      const { storage, prefix, source } = backup.status ?? {};
      if (prefix !== undefined) folders.set(`${storage}/${prefix}`, { storage, prefix });
      // In pods, base backups outlive their database. With the label, --clean-up finds them if this run is killed.
      if (platform.name === 'kubernetes' && !isMarked(backup, run))
        await api
          .request('PATCH', objectPath('backups', namespace, backup.metadata.name), {
            body: { metadata: { labels: { [SELFTEST_LABEL]: runs.get(source?.uid ?? '') } } },
          })
          .catch(() => {});
    }
    // In pods, the directory that PBM creates at its start is only deleted together with a backup.
    if (
      platform.name === 'kubernetes' &&
      performance.now() - began < FIRST_BACKUP &&
      databases.some(({ status }) => status?.members?.some(({ state }) => state === 'PRIMARY')) &&
      backups.every(({ status }) => status?.pbmName === undefined)
    )
      return 'the first backup has not started';
    const left = [...(await platform.remove(run))];
    for (const { metadata } of databases) removed.add(metadata.name);
    if (databases.length > 0)
      return [...left, ...databases.map(({ status }) => statusText(status))].join('; ');
    for (const plural of ['restores', 'operations'])
      for (const job of await listAll(api, plural, namespace))
        if (isMarked(job, run)) left.push(await requestDeletion(api, plural, job));
    foundOthers ||= left.length + backups.length > 0;
    if (left.length > 0) return `${left.join(', ')} still exist`;
    // One at a time, because the oplog goes with the last.
    const [next] = backups;
    return next === undefined
      ? null
      : `${await requestDeletion(api, 'backups', next)}: ${next.status?.message ?? 'it still exists'}`;
  });

  attempt.activity = 'listing the storage';
  for (const folder of folders.values())
    if ((await storedBackups(scope, folder)) !== null)
      throw new Error(`BackupStorage ${folder.storage} still has backups or oplog in ${folder.prefix}`);
  if (removed.size === 0 && !foundOthers) return { skipped: 'there is nothing to delete' };
  const database = `deleted ${[...removed].join(', ') || 'the remaining objects'}`;
  return folders.size === 0 ? database : `${database}; the storage no longer has the backups or oplog`;
}
