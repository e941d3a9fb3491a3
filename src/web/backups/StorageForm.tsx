/** The dialog that adds or corrects a backup storage. */
import { Checkbox, NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { passwordFlaw } from '../../model/kinds/storagePassword.ts';
import { textAt } from '../../model/schema/paths.ts';
import {
  ApiError,
  at,
  call,
  createObject,
  documentOf,
  hasStatus,
  invalidField,
  patchObject,
  uniqueName,
} from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { BackupStorage, ObjectName } from '../api/types.ts';
import { Field, FormDialog } from '../ui/FormDialog.tsx';

type Values = Readonly<Record<string, string>>;

/** The other types need keys that only a file can give. */
export const hasForm = ({ spec }: BackupStorage): boolean => spec.type === 'S3' || spec.type === 'Filesystem';

export const PasswordField = ({
  required,
  replaces,
}: {
  required?: boolean;
  replaces?: boolean;
}): ReactNode => (
  <Field
    name="password"
    label="Password for snapshots"
    description={
      replaces
        ? 'Leave it empty to keep it. A new one must open the existing backups.'
        : 'Snapshots need it, and cannot be restored without it. Keep a copy outside Belay.'
    }
    type="password"
    autoComplete="new-password"
    required={required}
  />
);

/** Creates the storage, or changes the given fields of `old`. New keys and passwords get a new Secret, since others may use the old one. */
export async function saveStorage(
  metadata: ObjectName,
  { accessKeyId, secretAccessKey, password, extendLocks, ...fields }: Values,
  old: BackupStorage | undefined,
  secretName = uniqueName(metadata.name),
): Promise<void> {
  const { namespace } = metadata;
  if (Boolean(accessKeyId) !== Boolean(secretAccessKey))
    throw invalidField(
      accessKeyId ? 'secretAccessKey' : 'accessKeyId',
      'Enter both the access key ID and the secret access key.',
    );
  const flaw = password ? passwordFlaw(password) : null;
  if (flaw !== null) throw invalidField('password', `The password ${flaw}.`);
  const changed = Object.entries(fields).filter(
    ([name, value]) => value.trim() !== (textAt(old?.spec, name) ?? '').trim(),
  );
  // Null removes a field of the old storage, so that it gets its default.
  const unset = old && null;
  const spec = {
    ...Object.fromEntries(changed.map(([name, value]) => [name, value.trim() || unset])),
    ...(extendLocks !== undefined && { extendLocks: extendLocks === 'on' || unset }),
    ...(accessKeyId && {
      credentialsSecretRef: { name: secretName, accessKeyIdKey: unset, secretAccessKeyKey: unset },
    }),
    ...(password && { encryption: { passwordSecretKeyRef: { name: secretName, key: unset } } }),
  };
  const body = documentOf('BackupStorage', metadata, spec);
  const query = { dryRun: 'validate' } as const;
  // Validated first, so that a mistake leaves no Secret behind. A new password is tried only once it is stored.
  if (old === undefined)
    await call('POST namespaces/{ns}/backupstorages', { params: { ns: namespace }, body, query }).catch(
      (error) => {
        if (!hasStatus(error, 409)) throw error;
      },
    );
  const secret = { namespace, name: secretName };
  const stringData = {
    ...(accessKeyId && { accessKeyId: accessKeyId.trim(), secretAccessKey: secretAccessKey?.trim() }),
    ...(password && { password }),
  };
  const hasSecret = Boolean(accessKeyId || password);
  if (hasSecret)
    await call('PUT namespaces/{ns}/secrets/{name}', {
      ...at(secret),
      body: { apiVersion: 'v1', kind: 'Secret', metadata: secret, stringData },
    });
  try {
    await (old
      ? patchObject('backupstorages', old, { spec })
      : createObject('backupstorages', namespace, body));
  } catch (error) {
    const isRefused = error instanceof ApiError && error.status >= 400 && error.status < 500;
    if (hasSecret && isRefused && !(await refersTo(metadata, secretName)))
      await call('DELETE namespaces/{ns}/secrets/{name}', at(secret));
    throw error;
  }
}

/** An earlier request that got no answer may have taken effect. */
const refersTo = (storage: ObjectName, secretName: string): Promise<boolean> =>
  call('GET namespaces/{ns}/backupstorages/{name}', at(storage)).then(
    ({ spec }) => JSON.stringify(spec).includes(`"${secretName}"`),
    (error) => !hasStatus(error, 404),
  );

interface Props {
  readonly namespace: string;
  readonly old?: BackupStorage;
  /** A fix of the checklist needs a storage for snapshots. */
  readonly needsPassword?: boolean;
  readonly onSaved?: (name: string) => void;
  readonly onClose: () => void;
}

export function StorageForm({ namespace, old, needsPassword, onSaved, onClose }: Props): ReactNode {
  const [type, setType] = useState<string>(old?.spec.type ?? 'S3');
  const [openedAt] = useState(Date.now);
  // A directory or the machine's identity could reach the backups of other namespaces.
  const mayUseHost = useCan('operator');
  const save = async ({ name = old?.metadata.name ?? '', ...values }: Values): Promise<void> => {
    // A form sends no value for a cleared checkbox.
    const cleared: Values = old?.spec.type === 'S3' && old.spec.extendLocks ? { extendLocks: '' } : {};
    await saveStorage({ namespace, name }, { ...cleared, ...values }, old, uniqueName(name, openedAt));
    onSaved?.(name);
  };
  const bind = (name: string) => ({ name, path: `spec.${name}`, defaultValue: textAt(old?.spec, name) });
  const key = { autoComplete: 'off', required: !mayUseHost && !old };
  return (
    <FormDialog
      title={old ? `Edit storage ${old.metadata.name}` : 'Add backup storage'}
      submit={old ? 'Save storage' : 'Create storage'}
      action={save}
      onClose={onClose}
    >
      <div className="fields">
        {!old && (
          <>
            <Field name="name" path="metadata.name" label="Name" required data-autofocus />
            <NativeSelect
              name="type"
              label="Type"
              data={mayUseHost ? ['S3', 'Filesystem'] : ['S3']}
              value={type}
              onChange={(event) => setType(event.target.value)}
            />
          </>
        )}
        {type === 'S3' && (
          <>
            <Field {...bind('bucket')} label="Bucket" required />
            <Field {...bind('region')} label="Region" placeholder="us-east-1" />
            <Field {...bind('endpointUrl')} label="Endpoint URL" placeholder="Amazon S3" />
            <Field {...bind('prefix')} label="Prefix" />
            <Field
              {...key}
              name="accessKeyId"
              label="Access key ID"
              placeholder={old ? 'Unchanged' : mayUseHost ? "The machine's identity" : undefined}
            />
            <Field {...key} name="secretAccessKey" label="Secret access key" type="password" />
          </>
        )}
      </div>
      {type === 'S3' ? (
        <Field
          {...bind('caBundle')}
          label="CA certificates"
          description="As PEM, if a private CA signs the service's certificate."
          multiline
        />
      ) : (
        <Field
          {...bind('path')}
          label="Directory"
          description="Every host of the database must mount it at this path. Check the spelling: a directory that does not exist is created."
          required
        />
      )}
      {type === 'S3' && (
        <Checkbox
          name="extendLocks"
          label="Keep renewing Object Lock"
          description="The bucket needs a default retention period. In compliance mode, nobody can shorten a lock."
          defaultChecked={old?.spec.type === 'S3' && old.spec.extendLocks === true}
        />
      )}
      <PasswordField required={needsPassword} replaces={old?.spec.encryption !== undefined} />
    </FormDialog>
  );
}
