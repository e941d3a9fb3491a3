import { NativeSelect, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { storageAddress } from '../../model/kinds/storageTypes.ts';
import { usageText } from '../../model/kinds/storageUsage.ts';
import { at, call, createObject, deleteObject, documentOf, uniqueName, useList } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { BackupStorage, ObjectName } from '../api/types.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { byUid, Card, Empty, Loaded, SmallButton, State, Table } from '../ui/parts.tsx';

const PasswordInput = ({ required }: { required?: boolean }): ReactNode => (
  <TextInput
    name="password"
    label="Password for snapshots"
    description="Snapshots need it, and cannot be restored without it. Keep a copy outside Belay."
    type="password"
    autoComplete="new-password"
    required={required}
  />
);

const putSecret = (metadata: ObjectName, stringData: object): Promise<unknown> =>
  call('PUT namespaces/{ns}/secrets/{name}', {
    ...at(metadata),
    body: { apiVersion: 'v1', kind: 'Secret', metadata, stringData },
  });

/** Never replaces a password, since existing snapshots would need the old one. */
async function setPassword(storage: ObjectName, password: string | undefined): Promise<void> {
  const path = 'namespaces/{ns}/backupstorages/{name}';
  const { metadata, spec } = await call(`GET ${path}`, at(storage));
  if (spec.encryption !== undefined) throw new Error(`${storage.name} already has a password.`);
  const secret = { namespace: storage.namespace, name: uniqueName(storage.name) };
  const patch = { spec: { encryption: { passwordSecretKeyRef: { name: secret.name } } } };
  const headers = { 'if-match': metadata.resourceVersion };
  await call(`PATCH ${path}`, { ...at(storage), body: patch, query: { dryRun: 'validate' } });
  await putSecret(secret, { password });
  await call(`PATCH ${path}`, { ...at(storage), body: patch, headers });
}

export function Storages({ namespace, mayEdit }: { namespace: string; mayEdit: boolean }): ReactNode {
  const storages = useList('backupstorages', namespace);
  const [adding, setAdding] = useState(false);
  const [type, setType] = useState('S3');
  const [deleting, setDeleting] = useState<BackupStorage>();
  const [encrypting, setEncrypting] = useState<BackupStorage>();
  // A directory or the machine's identity could reach the backups of other namespaces.
  const mayUseHost = useCan('operator');
  const add = async ({
    name = '',
    accessKeyId,
    secretAccessKey,
    password,
    ...fields
  }: Readonly<Record<string, string>>): Promise<void> => {
    if (Boolean(accessKeyId) !== Boolean(secretAccessKey))
      throw new Error('Enter both the access key ID and the secret access key.');
    const secret = { namespace, name: uniqueName(name) };
    const given = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== ''));
    const storage = documentOf(
      'BackupStorage',
      { namespace, name },
      {
        ...given,
        ...(accessKeyId && { credentialsSecretRef: { name: secret.name } }),
        ...(password && { encryption: { passwordSecretKeyRef: { name: secret.name } } }),
      },
    );
    // Validated first, so that a refused storage leaves no secret behind.
    await call('POST namespaces/{ns}/backupstorages', {
      params: { ns: namespace },
      body: storage,
      query: { dryRun: 'validate' },
    });
    if (accessKeyId || password)
      await putSecret(secret, {
        ...(accessKeyId && { accessKeyId, secretAccessKey }),
        ...(password && { password }),
      });
    await createObject('backupstorages', namespace, storage);
  };
  return (
    <Card
      title={`Storages in ${namespace}`}
      actions={mayEdit && <SmallButton onClick={() => setAdding(true)}>Add storage</SmallButton>}
    >
      <Loaded query={storages}>
        {(items) => (
          <Table
            rows={items}
            rowKey={byUid}
            empty={<Empty title="No backup storage yet" />}
            columns={{
              Name: ({ metadata }) => metadata.name,
              State: ({ status }) => <State of={status?.phase} />,
              Details: ({ spec, status }) => (
                <>
                  <code>{storageAddress(spec)}</code>
                  <div className="muted small">{status?.message}</div>
                </>
              ),
              Size: ({ status }) => (status?.usage ? usageText(status.usage) : '–'),
              Actions:
                mayEdit &&
                ((storage) => (
                  <>
                    {storage.spec.encryption === undefined && (
                      <SmallButton onClick={() => setEncrypting(storage)}>Enable snapshots</SmallButton>
                    )}
                    <SmallButton onClick={() => setDeleting(storage)}>Remove</SmallButton>
                  </>
                )),
            }}
          />
        )}
      </Loaded>
      {deleting && (
        <FormDialog
          title={`Remove storage ${deleting.metadata.name}`}
          submit="Remove storage"
          action={() => deleteObject('backupstorages', deleting.metadata)}
          onClose={() => setDeleting(undefined)}
        >
          Its files are kept.
          {deleting.spec.type !== 'Filesystem' &&
            deleting.spec.credentialsSecretRef &&
            ` Its keys stay in the Secret ${deleting.spec.credentialsSecretRef.name}.`}
        </FormDialog>
      )}
      {encrypting && (
        <FormDialog
          title={`Enable snapshots on ${encrypting.metadata.name}`}
          submit="Set password"
          action={({ password }) => setPassword(encrypting.metadata, password)}
          onClose={() => setEncrypting(undefined)}
        >
          <PasswordInput required />
        </FormDialog>
      )}
      {adding && (
        <FormDialog
          title="Add backup storage"
          submit="Create storage"
          action={add}
          onClose={() => setAdding(false)}
        >
          <div className="fields">
            <TextInput name="name" label="Name" required data-autofocus />
            <NativeSelect
              name="type"
              label="Type"
              data={mayUseHost ? ['S3', 'Filesystem'] : ['S3']}
              value={type}
              onChange={(event) => setType(event.target.value)}
            />
            {type === 'S3' && (
              <>
                <TextInput name="bucket" label="Bucket" required />
                <TextInput name="region" label="Region" placeholder="us-east-1" />
                <TextInput name="endpointUrl" label="Endpoint URL" placeholder="Amazon S3" />
                <TextInput name="prefix" label="Prefix" />
                <TextInput
                  name="accessKeyId"
                  label="Access key ID"
                  autoComplete="off"
                  required={!mayUseHost}
                  placeholder={mayUseHost ? "The machine's identity" : undefined}
                />
                <TextInput
                  name="secretAccessKey"
                  label="Secret access key"
                  type="password"
                  required={!mayUseHost}
                  autoComplete="off"
                />
              </>
            )}
          </div>
          {type === 'Filesystem' && (
            <TextInput
              name="path"
              label="Directory"
              description="Every host of the database must mount it at this path."
              required
            />
          )}
          <PasswordInput />
        </FormDialog>
      )}
    </Card>
  );
}
