/** Lists the backups in a project's storages, and imports the one that a new database or a Restore names. */

import { z } from 'zod';
import { acceptLoss } from '../../api/losses.ts';
import type { PROJECT } from '../../api/opsManager.ts';
import type { ResponseOf } from '../../api/route.ts';
import { BelayError } from '../../base/error.ts';
import { describeLosses, refusedAmong } from '../../base/losses.ts';
import { perObject } from '../../base/memo.ts';
import { POSITION_EXAMPLE, pointOf } from '../../base/oplogPosition.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { isUsableStorage } from '../../model/kinds/backupStorage.ts';
import { namedSource } from '../../model/kinds/dataSource.ts';
import { positionText, timestampText } from '../../model/schema/fields.ts';
import { type Loose, listAt, textAt } from '../../model/schema/paths.ts';
import {
  candidateOf,
  importBackup,
  importNeeded,
  type ListedBackup,
  withoutDispensable,
} from '../../mongodb/effects/protection/backup/catalog/imports.ts';
import { databaseKeyOf, isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { Candidate, RestoreTarget } from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { selectorFor } from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { selectInStorage } from '../../mongodb/plan/protection/backup/catalog/storageSource.ts';
import type { StoredBackups } from '../../protocol/storageCommands.ts';
import { abortable } from '../../system/clock.ts';
import { PolledWork } from '../../system/work.ts';
import type { ApiDeps } from '../deps.ts';
import { listStorage, withExisting } from '../features/backups/service.ts';
import { ApiError, invalidRequest, notFound, parse } from '../features/projects/errors.ts';
import { backupsOn } from '../objects/backups.ts';
import { chooseLatest } from '../objects/latestTarget.ts';
import { databaseOf, ownObject, owns } from './objects.ts';
import type { ProjectCall, ProjectCallOf } from './route.ts';

/** Listing reads the metadata of every backup, so a result is reused: longer for display than for a restore. */
const SHOWN_FOR: Millis = 10 * MINUTE;
const RESTORED_FOR: Millis = 15 * SECOND;
/** Shorter than the operator's timeout. A longer listing continues, and a later request collects it. */
const WAIT: Millis = 10 * SECOND;
const MAX_SHOWN = 200;

/** `asked` has the revision of the last request for each listing, and the uids of the storage's Backups then. */
const listingsOf = perObject(({ work, clock }: ApiDeps) => ({
  listings: new PolledWork<readonly StoredBackups[]>(work, 'storage listing', clock),
  asked: new Map<string, { readonly key: string; readonly backups: ReadonlySet<string> }>(),
}));

/**
 * Lists a storage's contents. Another `revision`, or the deletion of a Backup, discards the earlier
 * result. Throws 409 while the listing runs.
 */
async function contentsOf(
  deps: ApiDeps,
  storage: StoredObject<'BackupStorage'>,
  maxAge: Millis,
  revision: string,
): Promise<readonly ListedBackup[]> {
  const { uid, name, generation } = storage.metadata;
  const { listings, asked } = listingsOf(deps);
  const [id, key] = [`${uid}/${maxAge}`, `${generation}/${revision}`];
  const backups = new Set(
    (await backupsOn(deps.store, storage.metadata)).map(({ metadata }) => metadata.uid),
  );
  const last = asked.get(id);
  if (last?.key !== key || [...last.backups].some((one) => !backups.has(one))) listings.forget(id);
  asked.set(id, { key, backups });
  const found = await listings
    .poll(
      id,
      WAIT,
      (signal) => abortable(listStorage(deps, storage), signal),
      () => maxAge,
    )
    .catch((error: unknown) => {
      if (!(error instanceof BelayError)) throw error;
      throw new ApiError(
        409,
        'STORAGE_UNAVAILABLE',
        `BackupStorage ${name} cannot be listed: ${error.message}`,
      );
    });
  if (found === null)
    throw new ApiError(409, 'STORAGE_BEING_LISTED', `BackupStorage ${name} is being listed`);
  return withExisting(deps, storage, found);
}

async function storageNamed(
  { deps, project }: ProjectCall,
  name: string,
): Promise<StoredObject<'BackupStorage'>> {
  const storage = await ownObject(deps.store, project, 'BackupStorage', name);
  if (storage === null) throw notFound(`BackupStorage ${name}`);
  return storage;
}

export async function listContents(
  call: ProjectCall,
): Promise<ResponseOf<typeof PROJECT.listBackupStorageContents>> {
  const { deps, query } = call;
  const storage = await storageNamed(call, call.param('name'));
  const listed = await contentsOf(deps, storage, SHOWN_FOR, query['revision'] ?? '');
  // Backup objects are newer than the listing.
  const stored = (await backupsOn(deps.store, storage.metadata)).map((backup) => ({
    name: backup.metadata.name,
    spec: backup.spec,
    status: backup.status ?? {},
  }));
  const all = [...stored, ...listed.filter(({ existing }) => existing === undefined)]
    .filter(({ status }) => status.state === 'Succeeded')
    .map(({ name, spec, status }) => ({
      name,
      // The name stays generated, because applying the old manifests creates a new Backup with the original one.
      originalName: status.originalName,
      database: status.source?.name,
      directory: status.prefix,
      type: spec.type,
      version: status.mongodbVersion,
      shardCount: status.source?.replicaSets.filter(({ role }) => role === 'shardServer').length || undefined,
      sizeBytes: status.sizeBytes,
      restoreTo: status.restoreTo ?? '',
      restorableUntil: status.restorableUntil,
      problem: status.problem?.message,
    }))
    .sort((a, b) => b.restoreTo.localeCompare(a.restoreTo) || a.name.localeCompare(b.name));
  return { totalCount: all.length, results: all.slice(0, MAX_SHOWN) };
}

/** A database that still has its volumes keeps its source, so that applying its resource again restores nothing. */
export async function resolveDataSource(
  call: ProjectCallOf<typeof PROJECT.resolveDataSource>,
): Promise<ResponseOf<typeof PROJECT.resolveDataSource>> {
  const { deps, project, audit, body: wanted } = call;
  const database = await databaseOf(deps.store, project);
  audit.changed = false;
  const hasNoData = call.query['emptyVolumes'] === 'true' || database?.status?.awaitsDataSource;
  if (database?.metadata.deletionTimestamp === null && !hasNoData)
    return { dataSource: namedSource(database.spec) ?? null };
  const entries = await contentsOf(deps, await storageNamed(call, wanted.storage), RESTORED_FOR, '');
  const isLatest = (wanted.backup ?? wanted.pointInTime ?? wanted.oplogPosition) === undefined;
  const listed = entries.map(candidateOf);
  const chosen = selectInStorage(isLatest ? withoutDispensable(listed) : listed, wanted, project.namespace);
  if (!chosen.ok) throw invalidRequest([{ path: 'spec.dataSource', message: chosen.error }]);
  const { backup } = chosen.value;
  const { pointInTime, oplogPosition } =
    (isLatest && (await latestOfRunning(call, backup.listed))) || chosen.value;
  const name = await importNeeded(deps.store, backup.listed);
  audit.changed = name !== backup.listed.existing?.metadata.name;
  audit.target = `Backup/${name}`;
  const { pauseExpiry = isLatest ? false : undefined, allowLessProtection, transform } = wanted;
  return {
    dataSource: { backup: name, pointInTime, oplogPosition, pauseExpiry, allowLessProtection, transform },
  };
}

/** The latest target of a backup whose database this control plane runs, after that has uploaded its writes. */
export async function latestOfRunning(
  { deps, project, query }: ProjectCall,
  { existing }: ListedBackup,
): Promise<RestoreTarget | undefined> {
  const source = existing && (await deps.store.get(databaseKeyOf(existing)));
  if (!source || existing.status?.state !== 'Succeeded' || !isBackupOf(existing, source)) return undefined;
  // The project's own database has lost its volumes, and their writes with them.
  if (source.metadata.deletionTimestamp || owns(project, source)) return undefined;
  const { namespace, name } = existing.metadata;
  const refusal = (message: string): Error => invalidRequest([{ path: 'spec.dataSource', message }]);
  const consent = parse(z.object({ acceptLoss }), query);
  const { losses = [], ...latest } = await chooseLatest(
    deps,
    namespace,
    { backup: name },
    { dryRun: false, consent, refusal },
  );
  const refused = refusedAmong(losses);
  if ('target' in latest && refused.length === 0) return latest.target;
  const detail =
    'waiting' in latest ? latest.waiting.message : `the data source lacks ${describeLosses(refused)}`;
  throw new ApiError(
    409,
    'WRITES_NOT_ARCHIVED',
    `${detail}; to continue without them, add writes to spec.acceptLoss`,
    [],
    losses,
  );
}

/** Yields the backups of each of the project's storages. */
async function* storageContents({ deps, project }: ProjectCall): AsyncGenerator<readonly ListedBackup[]> {
  for (const storage of await listAll(deps.store, 'BackupStorage', { namespace: project.namespace }))
    if (owns(project, storage) && isUsableStorage(storage.status))
      yield await contentsOf(deps, storage, RESTORED_FOR, '');
}

/** Imports a backup that so far is only listed in one of the project's storages. */
export async function importNamed(call: ProjectCall, name: string | undefined): Promise<void> {
  const [{ store }, { namespace }] = [call.deps, call.project];
  if (name === undefined || (await store.get({ kind: 'Backup', namespace, name })) !== null) return;
  for await (const entries of storageContents(call)) {
    const entry = entries.find((one) => one.name === name);
    if (entry !== undefined) return void (await importBackup(store, entry));
  }
}

/** Scheduled backups have no Kubernetes resource, so the author of a Restore may not know their names. */
export async function backupForTime(
  call: ProjectCall,
  { metadata }: StoredObject,
  spec: Loose,
): Promise<string> {
  const { name: database, namespace, uid } = metadata;
  const [field, format, example] =
    spec['oplogPosition'] === undefined
      ? ['pointInTime', timestampText(), 'a time such as 2026-11-29T10:00:00Z']
      : ['oplogPosition', positionText(), `a position such as ${POSITION_EXAMPLE}`];
  const invalid = (message: string): Error => invalidRequest([{ path: `spec.${field}`, message }]);
  const point = pointOf({ [field]: format.safeParse(spec[field]).data });
  if (point === undefined) throw invalid(`must be ${example}, or set spec.backup`);
  const wanted = { database, uid, ...point };
  const select = selectorFor({
    namespaces: listAt(spec, 'namespaces'),
    restoreAs: textAt(spec, 'restoreAs'),
    replace: spec['replace'],
    users: spec['users'],
    oplogPosition: spec['oplogPosition'],
  });
  const candidates: (Candidate & { readonly listed?: ListedBackup })[] = (
    await listAll(call.deps.store, 'Backup', { namespace })
  ).map((backup) => ({ name: backup.metadata.name, type: backup.spec.type, status: backup.status ?? {} }));
  // After the loss of a control plane, only the storages know the backups of the earlier database.
  if (!select(candidates, wanted).ok && wanted.time < Date.parse(metadata.creationTimestamp))
    for await (const entries of storageContents(call))
      for (const entry of entries)
        if (entry.existing?.status?.state !== 'Succeeded' && entry.status.prefix?.startsWith(`${namespace}/`))
          candidates.push({ ...candidateOf(entry), type: entry.spec.type });
  const chosen = select(candidates, wanted);
  if (!chosen.ok) throw invalid(chosen.error);
  const listed = candidates.find((candidate) => candidate === chosen.value)?.listed;
  return listed === undefined ? chosen.value.name : importNeeded(call.deps.store, listed);
}
