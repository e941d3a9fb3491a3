/** The backup schedules of a database: their list, and their fields in the configuration form. */
import { Button, NativeSelect, TextInput } from '@mantine/core';
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { Problem } from '../../base/error.ts';
import { windowOf } from '../../model/kinds/recoveryWindow.ts';
import { type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { desiredBackup, isAutomatic } from '../../mongodb/plan/protection/backup/desired.ts';
import type { BackupStorage } from '../api/types.ts';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { databaseUrl } from '../ui/format.ts';
import { Ago, Card, Empty, SmallButton, Table } from '../ui/parts.tsx';
import { cronText } from './cronText.ts';
import { snapshotAdvice } from './snapshots.ts';

const PATH = 'spec.backup.schedules';
const PRESETS = [
  { name: 'nightly', cron: '0 2 * * *', keep: 7 },
  { name: 'weekly', cron: '0 3 * * 0', keep: 4 },
  { name: 'hourly', cron: '0 * * * *', keep: 24 },
  { name: 'monthly', cron: '0 4 1 * *', keep: 12 },
] as const;
export const BACKUP_METHODS: Readonly<Record<string, string>> = {
  snapshot: 'An encrypted, incremental copy of the data files.',
  logical: 'A dump of every document, not encrypted.',
  physical: 'A full copy of the data files, not encrypted; Percona Server only.',
};

const schedulesOf = (document: unknown): readonly Loose[] =>
  listAt(document, ...PATH.split('.')).map((schedule) => mapAt(schedule));

/** The first preset whose name is free. */
function newSchedule(document: unknown): Loose {
  const taken = schedulesOf(document).map((schedule) => schedule['name']);
  const { name, cron, keep } = PRESETS.find((preset) => !taken.includes(preset.name)) ?? {
    ...PRESETS[0],
    name: '',
  };
  return { name, cron, type: 'snapshot', keep };
}

export function ScheduleFields({
  document,
  storages,
  problems,
  set,
}: {
  document: unknown;
  storages: readonly BackupStorage[];
  problems: readonly Problem[];
  set: (fields: Loose) => void;
}): ReactNode {
  const schedules = schedulesOf(document);
  const find = (name = textAt(document, 'spec', 'backup', 'storage')): BackupStorage | undefined =>
    storages.find(({ metadata }) => metadata.name === name);
  // An empty list would ask for backups on demand only.
  const remove = (index: number): void =>
    set({ [PATH]: schedules.length > 1 ? schedules.filter((_, i) => i !== index) : undefined });
  const row = (schedule: Loose, index: number): ReactNode => {
    const bind = (field: string, parse = (text: string): unknown => text) => ({
      value: String(schedule[field] ?? ''),
      'data-path': `${PATH}[${index}].${field}`,
      error: problems.find(({ path }) => path === `${PATH}[${index}].${field}`)?.message,
      onChange: ({ target }: { target: { value: string } }) => {
        const changed = { ...schedule, [field]: target.value === '' ? undefined : parse(target.value) };
        set({ [PATH]: schedules.map((old, i) => (i === index ? changed : old)) });
      },
    });
    const [type, storage] = [textAt(schedule, 'type') ?? 'snapshot', textAt(schedule, 'storage')];
    const advice = snapshotAdvice(document, find(storage));
    return (
      <fieldset className="fields schedule" key={index} aria-label={`Schedule ${index + 1}`}>
        <TextInput label="Schedule" {...bind('name')} />
        <NativeSelect
          label="Stored in"
          data={[
            { value: '', label: 'The main storage' },
            ...new Set([...storages.map(({ metadata }) => metadata.name), ...(storage ? [storage] : [])]),
          ]}
          {...bind('storage')}
        />
        <TextInput
          label="Runs"
          description={cronText(textAt(schedule, 'cron') ?? '') ?? 'A cron expression, in UTC'}
          list="crons"
          {...bind('cron')}
        />
        <TextInput
          label="Keep"
          description="Older backups are deleted, unless the window needs them."
          type="number"
          min={1}
          placeholder="7"
          {...bind('keep', Number)}
        />
        <NativeSelect
          label="Method"
          description={BACKUP_METHODS[type]}
          data={Object.keys(BACKUP_METHODS)}
          {...bind('type')}
          value={type}
        />
        <SmallButton onClick={() => remove(index)}>Remove schedule</SmallButton>
        <div className="muted small">{advice}</div>
      </fieldset>
    );
  };
  return (
    <>
      {schedules.map(row)}
      <datalist id="crons">
        {PRESETS.map(({ cron }) => (
          <option key={cron} value={cron} label={cronText(cron) ?? cron} />
        ))}
      </datalist>
      <div>
        <SmallButton onClick={() => set({ [PATH]: [...schedules, newSchedule(document)] })}>
          Add schedule
        </SmallButton>
      </div>
    </>
  );
}

export function Schedules({ database }: DatabaseProps): ReactNode {
  const { metadata, spec, status } = database;
  const { edit } = useRights(database);
  if (spec.backup === undefined) return null;
  const { schedules = [], storage: main } = desiredBackup(spec, metadata.name).backup ?? spec.backup;
  return (
    <Card
      title="Schedules"
      actions={
        edit && (
          <Button size="xs" variant="default" component={Link} href={databaseUrl(metadata, 'configuration')}>
            Edit schedules
          </Button>
        )
      }
    >
      <Table
        rows={schedules}
        rowKey={({ name }) => name}
        empty={<Empty title="No backup is scheduled" />}
        columns={{
          Name: ({ name }) => name,
          Runs: ({ cron }) => cronText(cron) ?? <code>{cron}</code>,
          Method: ({ name, type }) =>
            isAutomatic(name) ? 'a snapshot if one is due, or else a proof' : type,
          Keep: ({ name, keep, storage, type }) =>
            isAutomatic(name)
              ? `For ${spec.backup?.copies?.find((copy) => copy.storage === storage)?.recoveryWindow ?? windowOf(spec)}`
              : `${keep}${type === 'snapshot' && windowOf(spec) ? ', and all that the window needs' : ''}`,
          Storage: ({ storage = main }) => storage,
          'Next run': ({ name }) => (
            <Ago time={status?.backup?.schedules.find((each) => each.name === name)?.next} />
          ),
        }}
      />
    </Card>
  );
}
