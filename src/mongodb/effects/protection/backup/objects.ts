/** Backup and Restore objects, and how they relate to databases. */
import type { Informer, ObjectChanged } from '../../../../engine/informer.ts';
import type { ObjectKey, StoredObject } from '../../../../engine/store.ts';
import type { Backup, MongoDBSpec, MongoDBStatus, Restore } from '../../../../model/index.ts';
import type { BackupStatus } from '../../../plan/protection/backup/types.ts';

export const backupSpecOf = ({ spec }: StoredObject): Backup['spec'] => spec as Backup['spec'];
export const backupStatusOf = ({ status }: StoredObject): Partial<BackupStatus> => status ?? {};

export const hasSnapshots = (backups: readonly StoredObject[]): boolean =>
  backups.some((backup) => backupSpecOf(backup).type === 'snapshot');

/** The MongoDB that a Backup or Restore names. */
export function databaseKeyOf(object: StoredObject): ObjectKey<'MongoDB'> {
  const { name, namespace = object.metadata.namespace } = backupSpecOf(object).mongodbResourceRef;
  return { kind: 'MongoDB', namespace, name };
}

/** The Backup that a Restore or a MongoDB's dataSource names. */
export function sourceKeyOf({ kind, metadata, spec }: StoredObject): ObjectKey | null {
  if (kind === 'Restore') {
    const { backup, backupNamespace } = spec as Restore['spec'];
    return backup === undefined
      ? null
      : { kind: 'Backup', namespace: backupNamespace ?? metadata.namespace, name: backup };
  }
  const { dataSource } = spec as MongoDBSpec;
  return dataSource === undefined
    ? null
    : { kind: 'Backup', namespace: dataSource.namespace ?? metadata.namespace, name: dataSource.backup };
}

type Named = Pick<ObjectKey, 'namespace' | 'name'>;
const pathOf = ({ namespace, name }: Named): string => `${namespace}/${name}`;

/** A database does not inherit the backups of an earlier one with its name. */
export const isBackupOf = (backup: StoredObject, { metadata }: StoredObject): boolean =>
  pathOf(databaseKeyOf(backup)) === pathOf(metadata) &&
  (backupStatusOf(backup).source?.uid ?? metadata.uid) === metadata.uid;

export function storageNamesOf(database: StoredObject): readonly string[] {
  const { backup } = database.spec as MongoDBSpec;
  return backup?.enabled === true
    ? [backup.storage, ...backup.schedules.flatMap(({ storage }) => storage ?? [])]
    : [];
}

/** The Restore or MongoDB among `readers` that has yet to prove its restore of a backup. */
export function dependentOf(
  backup: Named,
  readers: readonly StoredObject[],
  find: (key: ObjectKey) => StoredObject | null,
): StoredObject | undefined {
  const own = readers.filter((reader) => {
    const source = sourceKeyOf(reader);
    const safety = { ...reader.metadata, name: (reader.status as Restore['status'])?.safetyBackup ?? '' };
    return [source, safety].some((key) => key !== null && pathOf(key) === pathOf(backup));
  });
  const stateOf = ({ status }: StoredObject): string => (status as Restore['status'])?.state ?? 'Waiting';
  const restoresOf = ({ metadata }: StoredObject): readonly StoredObject[] =>
    own.filter(
      (reader) =>
        reader.kind === 'Restore' &&
        pathOf(databaseKeyOf(reader)) === pathOf(metadata) &&
        reader.metadata.creationTimestamp >= metadata.creationTimestamp,
    );
  return own.find((reader) => {
    const target = reader.kind === 'Restore' ? find(databaseKeyOf(reader)) : reader;
    if (target === null || target.metadata.deletionTimestamp !== null) return false;
    if (reader.kind === 'Restore') return !['Succeeded', 'Failed'].includes(stateOf(reader));
    return (
      (target.status as MongoDBStatus | null)?.phase !== 'Ready' &&
      !restoresOf(target).some((restore) => stateOf(restore) === 'Succeeded')
    );
  });
}

export const describeObject = ({ kind, metadata }: StoredObject): string => `${kind} ${pathOf(metadata)}`;

/** For users of the backup's namespace, who may have no access to the dependent's. An admin can find it by its uid. */
export const describeDependent = (dependent: StoredObject, { namespace }: Named): string =>
  dependent.metadata.namespace === namespace
    ? describeObject(dependent)
    : `a ${dependent.kind} in another namespace (uid ${dependent.metadata.uid})`;

/** Looks up related objects in memory, at no cost to databases without backups. */
export class BackupIndex {
  readonly #informer: Informer;
  readonly #groups = new Map<string, Map<string, StoredObject>>();

  constructor(informer: Informer) {
    this.#informer = informer;
    informer.onChange((change) => this.#update(change));
    for (const kind of ['MongoDB', 'Backup', 'Restore'])
      for (const after of informer.all(kind)) this.#update({ before: null, after });
  }

  /** Including those of earlier databases with this name. */
  backupsNaming(database: Named): readonly StoredObject[] {
    return this.#group('Backup', database);
  }

  restoresOf(database: StoredObject): readonly StoredObject[] {
    return this.#group('Restore', database.metadata);
  }

  /** The MongoDBs and Backups that name a BackupStorage. */
  usersOf(storage: Named): readonly StoredObject[] {
    return this.#group('storage', storage);
  }

  neededBy({ metadata }: StoredObject): string | null {
    const dependent = dependentOf(metadata, this.#group('source', metadata), (key) =>
      this.#informer.get(key),
    );
    return dependent === undefined ? null : describeDependent(dependent, metadata);
  }

  /** Oldest first. */
  #group(relation: string, of: Named): readonly StoredObject[] {
    const order = ({ metadata }: StoredObject): string => `${metadata.creationTimestamp} ${metadata.name}`;
    return [...(this.#groups.get(`${relation}/${pathOf(of)}`)?.values() ?? [])].sort((a, b) =>
      order(a) < order(b) ? -1 : 1,
    );
  }

  #update({ before, after }: ObjectChanged): void {
    if (before !== null)
      for (const key of groupsOf(before)) {
        this.#groups.get(key)?.delete(before.metadata.uid);
        if (this.#groups.get(key)?.size === 0) this.#groups.delete(key);
      }
    if (after !== null)
      for (const key of groupsOf(after))
        this.#groups.set(key, (this.#groups.get(key) ?? new Map()).set(after.metadata.uid, after));
  }
}

function groupsOf(object: StoredObject): readonly string[] {
  const { kind, metadata } = object;
  const storage = (name: string): string => `storage/${metadata.namespace}/${name}`;
  if (kind === 'Backup') {
    const name = backupStatusOf(object).storage ?? backupSpecOf(object).storage;
    return [`Backup/${pathOf(databaseKeyOf(object))}`, ...(name === undefined ? [] : [storage(name)])];
  }
  if (kind !== 'MongoDB' && kind !== 'Restore') return [];
  const source = sourceKeyOf(object);
  return [
    ...(kind === 'Restore'
      ? [`Restore/${pathOf(databaseKeyOf(object))}`]
      : storageNamesOf(object).map(storage)),
    ...(source === null ? [] : [`source/${pathOf(source)}`]),
  ];
}
