/** The last part of a logical restore: compares the data with the backup's settings record, and repairs a sharded cluster. */

import { splitNamespace } from '../../../../backup/oplog/operation.ts';
import { isSelected, NotRestorable, type RestoreTarget } from '../../../../backup/pbm/replay/inspect.ts';
import type { SettingsChanges } from '../../../../backup/pbm/replay/settingsChanges.ts';
import { isCollectionKey, splitKey } from '../../../../backup/settings/contents.ts';
import type { ClusterSettings } from '../../../../protocol/databaseSettings.ts';
import { compareWithRecord } from '../../databaseSettings/record.ts';
import type { JobContext } from './context.ts';
import { readStoredRecord, setsOf, settingsAfter } from './dumpedSettings.ts';
import { repairShards } from './shardedRepair.ts';

/** The control plane sets these after the job, and then reads them back. */
const SET_LATER = ['config.settings', 'config.clusterParameters'];

interface RestoredSet {
  /** The name of the replica set in the target. */
  readonly name: string;
  readonly changes: SettingsChanges;
}

/** Idempotent. `sets` is by the source's names. Returns the settings of the target time, unless the backup has no catalog. */
export async function completeRestore(
  { access, progress }: JobContext,
  target: RestoreTarget,
  sets: ReadonlyMap<string, RestoredSet>,
  disabledUsers: readonly string[] = [],
): Promise<ClusterSettings | undefined> {
  const { meta, namespaces = [] } = target;
  const full = namespaces.length === 0;
  const record = await access.withStorage((files) => readStoredRecord(files, meta.name));
  const isDisabled = (scope: string, name: string): boolean =>
    scope === 'admin.system.users' && disabledUsers.includes(name);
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
