import { Checkbox, NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { useLocation } from 'wouter';
import { changeText, withQuotedFields } from '../../model/display/rehearsalText.ts';
import type { IndexChange } from '../../model/kinds/rehearsal.ts';
import { SERIES, seriesOf, upgradeStep } from '../../model/mongodb/series.ts';
import { createObject, jobOf, uniqueName } from '../api/client.ts';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { Field, FormDialog } from '../ui/FormDialog.tsx';
import { databaseUrl } from '../ui/format.ts';
import { SmallButton } from '../ui/parts.tsx';

const CHANGES = [
  { value: 'Upgrade', label: 'Upgrade MongoDB' },
  { value: 'Create', label: 'Create an index' },
  { value: 'Hide', label: 'Hide an index' },
  { value: 'Unhide', label: 'Unhide an index' },
  { value: 'Drop', label: 'Drop an index' },
];

type Values = Readonly<Record<string, string>>;

function changeOf(
  action: string,
  { version, raiseFCV, collection, key = '', options, name }: Values,
): object {
  if (action === 'Upgrade') return { version, raiseFCV: raiseFCV !== undefined };
  const fields =
    action === 'Create' ? { key: withQuotedFields(key), options: options || undefined } : { name };
  return { indexes: [{ action, collection, ...fields }] };
}

/** With `indexes`, only the sampling can be chosen. */
export function RehearsalForm({
  database,
  indexes,
  onClose,
}: DatabaseProps & { indexes?: readonly IndexChange[]; onClose: () => void }): ReactNode {
  const { metadata, status } = database;
  const [action, setAction] = useState('Upgrade');
  const [name] = useState(() => uniqueName(metadata.name));
  const [, navigate] = useLocation();
  const start = async (values: Values): Promise<void> => {
    const spec = {
      ...(indexes ? { indexes } : changeOf(action, values)),
      sampling: { duration: values['duration'], secondaries: values['secondaries'] !== undefined },
      host: values['host'] || undefined,
    };
    await createObject('rehearsals', metadata.namespace, jobOf('Rehearsal', metadata, spec, name));
    navigate(databaseUrl(metadata, 'rehearsals'));
  };
  return (
    <FormDialog
      title={`Rehearse a change to ${metadata.namespace}/${metadata.name}`}
      submit="Start rehearsal"
      action={start}
      onClose={onClose}
    >
      {indexes ? (
        <code className="shape">{changeText({ indexes })}</code>
      ) : (
        <>
          <NativeSelect
            label="Change"
            data={CHANGES}
            value={action}
            onChange={(event) => setAction(event.target.value)}
          />
          <ChangeFields key={action} database={database} action={action} />
        </>
      )}
      <Field
        name="duration"
        path="spec.sampling.duration"
        label="Sample for"
        description="Up to 30m, at a time of typical load."
        defaultValue="1m"
        required
      />
      <Checkbox
        name="secondaries"
        label="Sample the secondaries too"
        description="Parts of their reads can remain in their data files, and so reach a physical backup."
      />
      <NativeSelect
        name="host"
        label="Member for the copy"
        data={[
          { value: '', label: 'Automatic, a secondary if possible' },
          ...(status?.members ?? []).map(({ name }) => name),
        ]}
      />
      <div className="muted small">
        Belay turns on the profiler for this time, and runs the sampled commands on a temporary copy. The
        database's data and indexes do not change.
      </div>
    </FormDialog>
  );
}

function ChangeFields({ database: { spec }, action }: DatabaseProps & { action: string }): ReactNode {
  if (action === 'Upgrade') {
    const next = SERIES.find(
      ({ name, supported }) => supported.length > 0 && upgradeStep(spec.version, name) === 'next',
    );
    return (
      <>
        <Field
          name="version"
          path="spec.version"
          label="Version"
          description="A release or a release series."
          defaultValue={next?.name ?? seriesOf(spec.version)}
          required
        />
        <Checkbox name="raiseFCV" label="Also with the raised feature compatibility version" defaultChecked />
      </>
    );
  }
  return (
    <>
      <Field
        name="collection"
        path="spec.indexes[0].collection"
        label="Collection"
        placeholder="shop.orders"
        required
      />
      {action === 'Create' ? (
        <>
          <Field name="key" path="spec.indexes[0].key" label="Key" placeholder='{"status": 1}' required />
          <Field
            name="options"
            path="spec.indexes[0].options"
            label="Options"
            placeholder='{"unique": true}'
          />
        </>
      ) : (
        <Field name="name" path="spec.indexes[0].name" label="Index name" required />
      )}
    </>
  );
}

/** Beside advice about an index. */
export function Verify({
  database,
  indexes,
}: DatabaseProps & { indexes: readonly IndexChange[] }): ReactNode {
  const [open, setOpen] = useState(false);
  if (!useRights(database).operate || indexes.length === 0 || database.spec.type === 'ShardedCluster')
    return null;
  return (
    <div>
      <SmallButton onClick={() => setOpen(true)}>Verify</SmallButton>
      {open && <RehearsalForm database={database} indexes={indexes} onClose={() => setOpen(false)} />}
    </div>
  );
}
