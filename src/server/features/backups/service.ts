/** Lists the backups on a storage and creates Backup objects for them, for example after the control plane was lost. */

import { belay } from '../../../base/commandLine.ts';
import { BelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { MINUTE } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { API_VERSION } from '../../../model/index.ts';
import { UserSecrets } from '../../../mongodb/effects/changes/users/userObjects.ts';
import {
  importBackup,
  type ListedBackup,
  withObjects,
} from '../../../mongodb/effects/protection/backup/imports.ts';
import { storageNamesOf } from '../../../mongodb/effects/protection/backup/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storageHosts.ts';
import {
  folderOf,
  identityOf,
  Storages,
  succeeded,
  withoutMarker,
} from '../../../mongodb/effects/protection/backup/storages.ts';
import { discoveredBackups, withOriginalNames } from '../../../mongodb/plan/protection/backup/discovery.ts';
import type { PbmStorage, StoredBackups } from '../../../protocol/pbm.ts';
import { storageLocation } from '../../../protocol/pbm.ts';
import type { ApiDeps } from '../../deps.ts';
import { ref } from '../../http/openapi.ts';
import type { Call, Json, Route } from '../../http/route.ts';
import { query } from '../../http/route.ts';
import { backupsOn } from '../../objects/backups.ts';
import { getObject } from '../../objects/objects.ts';
import { presentList, presentObject } from '../../objects/present.ts';
import { LOCAL_ACCESS } from './storageAccess.ts';

const LIST_LIMIT: Millis = 4 * MINUTE;
const ORIGINAL_NAMES = query('originalNames', 'If true, a backup gets its original name where that is free.');
const PATH = '/api/v1/namespaces/{ns}/backupstorages/{name}';

export const backupImportRoutes = (deps: ApiDeps): readonly Route[] => [
  {
    method: 'GET',
    path: `${PATH}/contents`,
    id: 'listBackupStorageContents',
    tag: 'BackupStorage',
    summary: 'List the successful backups on the storage',
    role: 'viewer',
    parameters: [
      query('source', 'Only this directory (status.prefix). Not found if it has neither backups nor oplog.'),
      ORIGINAL_NAMES,
    ],
    answers: { 200: { description: 'Backups that are not imported have no uid', schema: ref('BackupList') } },
    handle: async (call) => presentList('Backup', (await scan(deps, call)).map(present), '', null),
  },
  {
    method: 'POST',
    path: `${PATH}/import`,
    id: 'importBackups',
    tag: 'BackupStorage',
    summary: 'Create a Backup for each successful backup on the storage that has none',
    role: 'operator',
    parameters: [
      query('source', 'Import only the backups in this directory (status.prefix).'),
      ORIGINAL_NAMES,
    ],
    answers: { 200: { description: 'The new Backups', schema: ref('BackupList') } },
    handle: async (call) => presentList('Backup', await importAll(deps, await scan(deps, call)), '', null),
  },
];

const present = ({ existing, namespace, name, spec, status }: ListedBackup): Json =>
  existing === undefined
    ? { apiVersion: API_VERSION, kind: 'Backup', metadata: { namespace, name }, spec, status }
    : presentObject(existing);

async function scan(deps: ApiDeps, call: Call): Promise<readonly ListedBackup[]> {
  const [namespace, name] = [call.param('ns'), call.param('name')];
  const storage = await getObject(deps, { kind: 'BackupStorage', namespace, name });
  const found = await listStorage(deps, storage);
  const { source } = call.query;
  if (source !== undefined && !found.some(({ prefix }) => prefix === source))
    throw new BelayError('NotFound', `BackupStorage ${name} has no backups in ${source}`, {
      retry: 'never',
      fix: `list the sources with: ${belay(namespace, 'backup', 'list', '--storage', name, '-o', 'wide')}`,
    });
  const entries = await withExisting(
    deps,
    storage,
    found.filter(({ prefix }) => source === undefined || prefix === source),
  );
  if (call.query['originalNames'] !== 'true') return entries;
  const backups = await listAll(deps.store, 'Backup', { namespace });
  return withOriginalNames(
    entries,
    backups.map(({ metadata }) => metadata.name),
  );
}

export async function listStorage(
  { store, secrets, agents }: ApiDeps,
  object: StoredObject<'BackupStorage'>,
): Promise<readonly StoredBackups[]> {
  const { metadata } = object;
  const { namespace, name } = metadata;
  const storages = new Storages(store, new UserSecrets(secrets), agents, LOCAL_ACCESS);
  const storage = await storages.resolve(namespace, name, '');
  const { items } = await store.list({ kind: 'MongoDB', namespace });
  const databases = items.filter((database) => storageNamesOf(database).includes(name));
  const hosts = storageHosts({ users: [...(await backupsOn(store, metadata)), ...databases] });
  const list = async (folder: PbmStorage, through: readonly string[]): Promise<readonly StoredBackups[]> =>
    succeeded(await storages.run({ kind: 'list', storage: folder }, through, LIST_LIMIT)).found;
  if (storage.type === 's3' || identityOf(object)?.confirmed) return list(storage, hosts);
  // Nothing tells yet which hosts have the storage mounted, so the one that finds the most backups is believed.
  const command = { kind: 'list', storage: withoutMarker(storage) } as const;
  const all = new Set([
    ...(await storages.hostsFor(command, hosts)),
    ...(await storages.hostsFor(command, [])),
  ]);
  const listings = await Promise.allSettled([...all].map((host) => list(command.storage, [host])));
  const count = (found: readonly StoredBackups[]): number => found.flatMap(({ backups }) => backups).length;
  const [fullest] = listings
    .flatMap((listing) => (listing.status === 'fulfilled' ? [listing.value] : []))
    .sort((a, b) => count(b) - count(a));
  const failed = listings.find((listing) => listing.status === 'rejected');
  if (failed !== undefined && count(fullest ?? []) === 0) throw failed.reason;
  return fullest ?? list(command.storage, hosts);
}

/** Call after the listing, so that a backup that finished meanwhile is known. */
export async function withExisting(
  { store }: ApiDeps,
  storage: StoredObject<'BackupStorage'>,
  found: readonly StoredBackups[],
): Promise<readonly ListedBackup[]> {
  const { namespace, name } = storage.metadata;
  const { spec } = storage;
  const backups = found.flatMap((folder) =>
    discoveredBackups(name, storageLocation(folderOf(spec, folder.prefix)), folder),
  );
  return withObjects(backups, namespace, await backupsOn(store, storage.metadata));
}

async function importAll({ store }: ApiDeps, entries: readonly ListedBackup[]): Promise<readonly Json[]> {
  const created: Json[] = [];
  for (const entry of entries) {
    const backup = await importBackup(store, entry);
    if (backup !== null) created.push(presentObject(backup));
  }
  return created;
}
