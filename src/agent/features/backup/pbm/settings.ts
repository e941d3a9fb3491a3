/** The settings of a backup that PBM took: its record, those in its dump, and their comparison with a restore. */

import { BSON, type Document } from 'mongodb';
import { readDumpIndex } from '../../../../backup/pbm/dump/dumps.ts';
import { SUFFIXES } from '../../../../backup/pbm/layout.ts';
import { changeManifest, readManifest } from '../../../../backup/pbm/manifest.ts';
import type { BackupMetadata } from '../../../../backup/pbm/metadata.ts';
import { isSelected, NotRestorable, type RestoreTarget } from '../../../../backup/pbm/replay/inspect.ts';
import type { SettingsChanges } from '../../../../backup/pbm/replay/settingsChanges.ts';
import { CONCERNS_ID, clusterSettingsOf } from '../../../../backup/settings/cluster.ts';
import { isCollectionKey, splitKey } from '../../../../backup/settings/contents.ts';
import { documentsOf, MissingFile } from '../../../../backup/storage/documents.ts';
import { readParsed, type StorageFiles } from '../../../../backup/storage/files.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import type { ClusterSettings } from '../../../../protocol/databaseSettings.ts';
import type { DisabledUsers } from '../../../../protocol/dataDirectory.ts';
import { isDisabledUser } from '../../../core/database/disabledPasswords.ts';
import { compareWithRecord, recordSchema, type SettingsRecord } from '../../databaseSettings/record.ts';
import type { JobContext } from './context.ts';
import { repairShards } from './shardedRepair.ts';

const EXACT = { relaxed: false };

const recordKey = (backup: string): string => `${backup}/belay-settings.json`;

export const writeStoredRecord = (
  files: StorageFiles,
  backup: string,
  record: SettingsRecord,
): Promise<void> => files.write(recordKey(backup), JSON.stringify(record));

/** Null for a backup that Belay 0.2.0 or PBM alone has taken. */
export const readStoredRecord = (files: StorageFiles, backup: string): Promise<SettingsRecord | null> =>
  readParsed(files, recordKey(backup), (data) => recordSchema.parse(JSON.parse(String(data))));

/** The replica sets of a backup, beginning with the one that has the cluster's settings. */
export const setsOf = ({ replsets }: BackupMetadata): readonly string[] =>
  replsets.toSorted((a, b) => Number(b.iscs === true) - Number(a.iscs === true)).map(({ name }) => name);

async function dumped(
  files: StorageFiles,
  meta: BackupMetadata,
  collection: string,
): Promise<readonly Document[]> {
  const suffix = SUFFIXES[meta.compression] ?? '';
  const key = `${meta.name}/${setsOf(meta)[0]}/config.${collection}${suffix}`;
  const documents: Document[] = [];
  try {
    for await (const bytes of documentsOf(files, key, suffix))
      documents.push(BSON.deserialize(bytes, { promoteValues: false }));
  } catch (error) {
    // PBM writes no file for an empty collection.
    if (!(error instanceof MissingFile)) throw error;
  }
  return documents;
}

/** The settings at the end of the replayed oplog. Without a record, the dump has all except the cluster parameters. */
export async function settingsAfter(
  files: StorageFiles,
  meta: BackupMetadata,
  record: SettingsRecord | null,
  changes: SettingsChanges,
): Promise<ClusterSettings> {
  const documents =
    record === null
      ? {
          settings: await dumped(files, meta, 'settings'),
          shards: await dumped(files, meta, 'shards'),
          clusterParameters: [],
        }
      : BSON.EJSON.parse(record.documents, EXACT);
  return clusterSettingsOf(changes.applyTo(documents, record === null));
}

/**
 * PBM restores the default write concern with the data, and its later commands then wait for it. They fail or hang on a
 * clone with other members, or with a member down. So while PBM runs, the list of the dump's collections omits
 * `config.settings`. No restore by Belay depends on that entry, in case it is not put back. Returns whether it is omitted.
 */
export async function withholdWriteConcern(
  files: StorageFiles,
  meta: BackupMetadata,
  withheld: boolean,
): Promise<boolean> {
  const defaults = (await dumped(files, meta, 'settings')).find(({ _id }) => _id === CONCERNS_ID);
  if (['majority', '1'].includes(String(defaults?.['defaultWriteConcern']?.w ?? 1))) return false;
  const { key, index } = await readDumpIndex(files, meta.name, setsOf(meta)[0] ?? '');
  const entryKey = `${meta.name}/belay-withheld.json`;
  const listed = index.namespaces.find(({ db, collection }) => db === 'config' && collection === 'settings');
  if (withheld === (listed === undefined)) return withheld;
  if (listed !== undefined) await files.write(entryKey, BSON.EJSON.stringify(listed, EXACT));
  const added = withheld
    ? null
    : await readParsed(files, entryKey, (data) => BSON.EJSON.parse(String(data), EXACT));
  const namespaces = [
    ...index.namespaces.filter((entry) => entry !== listed),
    ...(added === null ? [] : [added]),
  ];
  const text = BSON.EJSON.stringify({ ...index, namespaces }, EXACT);
  // The storage check compares the size of the file with the manifest.
  const manifest = await readManifest(files, meta.name);
  const name = key.slice(meta.name.length + 1);
  const spare = (manifest?.sizes[name] ?? 0) - Buffer.byteLength(text);
  await files.write(key, text + ' '.repeat(Math.max(0, spare)));
  if (spare < 0)
    await changeManifest(files, meta.name, ({ sizes }) =>
      Object.assign(sizes, { [name]: Buffer.byteLength(text) }),
    );
  return withheld;
}

/** The control plane sets these after the job, and then reads them back. */
const SET_LATER = ['config.settings', 'config.clusterParameters'];

interface RestoredSet {
  /** The name of the replica set in the target. */
  readonly name: string;
  readonly changes: SettingsChanges;
}

/**
 * Compares restored data with the record, and repairs a sharded cluster. Idempotent. `sets` is by the source's names. Returns
 * the settings of the target time, unless the backup has no catalog.
 */
export async function completeRestore(
  { access, progress }: JobContext,
  target: RestoreTarget,
  sets: ReadonlyMap<string, RestoredSet>,
  disabled: DisabledUsers = {},
): Promise<ClusterSettings | undefined> {
  const { meta, namespaces = [] } = target;
  const full = namespaces.length === 0;
  const record = await access.withStorage((files) => readStoredRecord(files, meta.name));
  const isDisabled = (scope: string, name: string): boolean =>
    scope === 'admin.system.users' && isDisabledUser(disabled, name);
  const includes = (key: string): boolean =>
    isCollectionKey(key)
      ? isSelected(target, ...splitKey(key))
      : full && !SET_LATER.includes(splitKey(key)[0]) && !isDisabled(...splitKey(key));
  progress('comparing the result with the settings record');
  for (const [source, { name, changes }] of sets) {
    const contents = record?.contents[source];
    const difference =
      contents &&
      (await access.withPrimary(name, (client) =>
        compareWithRecord(client, contents, changes.changed, includes),
      ));
    if (difference) throw new NotRestorable(difference);
  }
  const [first, ...shards] = setsOf(meta).map((source) => sets.get(source));
  if (first === undefined) return undefined;
  if (shards.length > 0) {
    progress('deleting orphaned documents');
    const selects = (namespace: string): boolean => isSelected(target, ...splitNamespace(namespace));
    await repairShards(
      access,
      first.name,
      shards.flatMap((shard) => shard?.name ?? []),
      full ? undefined : selects,
    );
  }
  return full ? access.withStorage((files) => settingsAfter(files, meta, record, first.changes)) : undefined;
}
