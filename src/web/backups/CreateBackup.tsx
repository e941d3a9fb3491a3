import { NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { createObject, jobOf, useList } from '../api/client.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { BACKUP_METHODS } from './Schedules.tsx';
import { versionProblem } from './snapshots.ts';

export function CreateBackup({ database, onClose }: DatabaseProps & { onClose: () => void }): ReactNode {
  const { metadata, spec } = database;
  const storages = useList('backupstorages', metadata.namespace).data;
  const [storage, setStorage] = useState(spec.backup?.storage ?? '');
  const [chosen, setChosen] = useState<string>();
  const encrypted = storages?.find((each) => each.metadata.name === storage)?.spec.encryption !== undefined;
  const noSnapshots =
    versionProblem(database) ??
    (encrypted ? null : 'Snapshots are faster to restore, and need a storage with a password.');
  const types = Object.keys(BACKUP_METHODS).filter((each) => each !== 'snapshot' || noSnapshots === null);
  const type = types.find((each) => each === chosen) ?? types[0] ?? '';
  const hint = noSnapshots === null ? '' : ` ${noSnapshots}`;
  return (
    <FormDialog
      title={`Back up ${metadata.namespace}/${metadata.name}`}
      submit="Start backup"
      disabled={storages === undefined}
      action={() => createObject('backups', metadata.namespace, jobOf('Backup', metadata, { type, storage }))}
      onClose={onClose}
    >
      <NativeSelect
        label="Storage"
        data={[
          ...new Set([spec.backup?.storage ?? '', ...(storages ?? []).map((each) => each.metadata.name)]),
        ]}
        value={storage}
        onChange={(event) => setStorage(event.target.value)}
      />
      <NativeSelect
        label="Method"
        description={BACKUP_METHODS[type] + hint}
        data={types.map((value) => ({
          value,
          label: value === 'snapshot' ? `${value} (recommended)` : value,
        }))}
        value={type}
        onChange={(event) => setChosen(event.target.value)}
      />
    </FormDialog>
  );
}
