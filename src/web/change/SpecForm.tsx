/** The most used fields. All others are kept, and can be edited as YAML. */

import { Button, Checkbox, Divider, NativeSelect, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { type ReactNode, useState } from 'react';
import type { Problem } from '../../base/error.ts';
import { DEFAULT_WINDOW, schedulesPbm, withBackupDefaults } from '../../model/kinds/backupDefaults.ts';
import { AUTO_LIMIT } from '../../model/kinds/drill.ts';
import { WINDOW_FIELD, windowOf } from '../../model/kinds/recoveryWindow.ts';
import { SUPPORTED_SERIES } from '../../model/mongodb/series.ts';
import { type Loose, listAt, mapAt, textAt, valueAt } from '../../model/schema/paths.ts';
import { useList } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import { cronText } from '../backups/cronText.ts';
import { ScheduleFields } from '../backups/Schedules.tsx';
import { StorageForm } from '../backups/StorageForm.tsx';
import { TYPE_OPTIONS } from '../ui/format.ts';

const COUNTS = [
  { type: 'ReplicaSet', path: 'spec.members', label: 'Members', initial: 3 },
  { type: 'ShardedCluster', path: 'spec.shardCount', label: 'Shards', initial: 2 },
  { type: 'ShardedCluster', path: 'spec.mongodsPerShardCount', label: 'Members per shard', initial: 3 },
  { type: 'ShardedCluster', path: 'spec.configServerCount', label: 'Config servers', initial: 3 },
  { type: 'ShardedCluster', path: 'spec.mongosCount', label: 'Routers', initial: 2 },
];

const DRILLS = 'spec.backup.drill.cron';

interface Props {
  readonly document: unknown;
  readonly isNew: boolean;
  readonly problems: readonly Problem[];
  readonly set: (fields: Loose) => void;
}

export function SpecForm({ document, isNew, problems, set }: Props): ReactNode {
  const [namespace] = useDebouncedValue(textAt(document, 'metadata', 'namespace') || 'default', 400);
  const storages = useList('backupstorages', namespace, useCan('viewer', namespace));
  const [addingStorage, setAddingStorage] = useState(false);
  const at = (path: string): unknown => valueAt(document, path.split('.'));
  const bind = (path: string, fields = (text: string): Loose => ({ [path]: text || undefined })) => ({
    value: String(at(path) ?? ''),
    'data-path': path,
    error: problems.find((problem) => problem.path === path)?.message,
    onChange: (event: { target: { value: string } }) => set(fields(event.target.value)),
  });
  const toggle = (path: string, on: unknown = true) => ({
    checked: at(path) === on,
    onChange: (event: { target: { checked: boolean } }) =>
      set({ [path]: event.target.checked ? on : undefined }),
  });
  const ofType = (type: string): Loose => ({
    'spec.type': type,
    ...Object.fromEntries(
      COUNTS.map((count) => [count.path, count.type === type ? count.initial : undefined]),
    ),
  });
  const storage = textAt(document, 'spec', 'backup', 'storage');
  const getsWindow = windowOf(withBackupDefaults(mapAt(document))['spec']) !== undefined;
  const storageNames = new Set([
    ...(storages.data ?? []).map(({ metadata }) => metadata.name),
    ...(storage ? [storage] : []),
  ]);
  const copies = listAt(document, 'spec', 'backup', 'copies');
  const otherStorages = new Set([
    ...[...storageNames].filter((name) => name !== storage && getsWindow),
    ...copies.flatMap((copy) => textAt(copy, 'storage') ?? []),
  ]);
  const withCopy = (name: string, isWanted: boolean): Loose => {
    const next = isWanted
      ? [...copies, { storage: name }]
      : copies.filter((copy) => textAt(copy, 'storage') !== name);
    return { 'spec.backup.copies': next.length > 0 ? next : undefined };
  };
  const withStorage = (name: string): Loose =>
    name
      ? {
          'spec.backup.storage': name,
          // Written out, so that it stays if a logical schedule is added.
          ...(!storage && { [WINDOW_FIELD]: DEFAULT_WINDOW }),
        }
      : { 'spec.backup': undefined };
  return (
    <>
      <div className="fields">
        {isNew && (
          <>
            <TextInput
              label="Name"
              autoComplete="off"
              {...bind('metadata.name', (name) => ({ 'metadata.name': name }))}
            />
            <TextInput label="Namespace" {...bind('metadata.namespace')} />
            <NativeSelect label="Type" data={TYPE_OPTIONS} {...bind('spec.type', ofType)} />
          </>
        )}
        <TextInput label="Version" list="series" {...bind('spec.version')} />
        <datalist id="series">
          {SUPPORTED_SERIES.map((series) => (
            <option key={series} value={series} />
          ))}
        </datalist>
        {COUNTS.filter(({ type }) => type === at('spec.type')).map(({ path, label }) => (
          <TextInput
            key={path}
            label={label}
            type="number"
            min={1}
            {...bind(path, (text) => ({ [path]: text === '' ? undefined : Number(text) }))}
          />
        ))}
      </div>
      <Divider label="Resources per member" labelPosition="left" />
      <div className="fields">
        <TextInput
          label="Memory"
          placeholder="such as 4Gi"
          list="memory"
          {...bind('spec.resources.memory')}
        />
        <datalist id="memory">
          {[1, 2, 4, 8, 16, 32, 64].map((size) => (
            <option key={size} value={`${size}Gi`} />
          ))}
        </datalist>
        <TextInput label="Volume size" placeholder="10Gi" {...bind('spec.storage.size')} />
      </div>
      <Divider label="Backups" labelPosition="left" />
      <div className="spread bottom">
        <NativeSelect
          label="Backup storage"
          flex={1}
          data={[{ value: '', label: 'No backups' }, ...storageNames]}
          {...bind('spec.backup.storage', withStorage)}
        />
        <Button variant="default" onClick={() => setAddingStorage(true)}>
          Add storage
        </Button>
      </div>
      {addingStorage && (
        <StorageForm
          namespace={namespace}
          onSaved={(name) => set(withStorage(name))}
          onClose={() => setAddingStorage(false)}
        />
      )}
      {storage && (
        <>
          <TextInput
            label="Recovery window"
            description="Any moment of this period can be restored, from encrypted snapshots and oplog. Belay takes a snapshot when it pays, unless you schedule them."
            placeholder={getsWindow ? DEFAULT_WINDOW : 'none'}
            {...bind(WINDOW_FIELD)}
          />
          {[...otherStorages].map((name) => (
            <Checkbox
              key={name}
              label={`Keep a copy in ${name}`}
              description="With its own snapshots and oplog, for the same window."
              checked={copies.some((copy) => textAt(copy, 'storage') === name)}
              onChange={({ target }) => set(withCopy(name, target.checked))}
            />
          ))}
          <TextInput
            label="Longest restore"
            description="Belay takes snapshots as often as a restore within this time needs."
            placeholder="such as 30m"
            {...bind('spec.backup.maxRestoreTime')}
          />
          <ScheduleFields document={document} storages={storages.data ?? []} problems={problems} set={set} />
          <TextInput
            label="Restore drills"
            description={
              cronText(String(at(DRILLS) ?? '')) ?? 'When to test a restore: a cron expression, in UTC.'
            }
            placeholder="such as 0 4 * * 0"
            {...bind(DRILLS, (cron) => ({
              [DRILLS]: cron || undefined,
              // The default limit is too short for a large database.
              ...(at('spec.backup.drill') === undefined && { 'spec.backup.drill.timeLimit': AUTO_LIMIT }),
            }))}
          />
          {((at(WINDOW_FIELD) === undefined && schedulesPbm(at('spec.backup'))) ||
            at('spec.backup.pitr.enabled') === true) && (
            <Checkbox
              label="Point-in-time recovery"
              description="Without a window, PBM saves the oplog, unencrypted."
              {...toggle('spec.backup.pitr.enabled')}
            />
          )}
        </>
      )}
      <Divider label="Maintenance" labelPosition="left" />
      <Checkbox
        label="Allow downtime"
        description="A database with one member cannot restart without it."
        {...toggle('spec.maintenance.interruption', 'Allowed')}
      />
      <Checkbox
        label="Deletion protection"
        description="The database cannot be deleted until this is turned off."
        {...toggle('spec.deletionProtection')}
      />
      {!isNew && (
        <Checkbox
          label="Pause reconciliation"
          description="Members keep running, and Belay changes nothing."
          {...toggle('spec.paused')}
        />
      )}
    </>
  );
}
