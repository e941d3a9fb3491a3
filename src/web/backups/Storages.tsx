import { TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { type ReactNode, useState } from 'react';
import { useSearchParams } from 'wouter';
import { usageText } from '../../model/display/predictionText.ts';
import { storageAddress } from '../../model/kinds/storageTypes.ts';
import { deleteObject, useList } from '../api/client.ts';
import { useCan, useIdentity } from '../api/session.ts';
import type { BackupStorage } from '../api/types.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { byUid, Card, Empty, Loaded, PageHeader, SmallButton, State, Table } from '../ui/parts.tsx';
import { hasForm, PasswordField, StorageForm, saveStorage } from './StorageForm.tsx';

export function StoragesPage(): ReactNode {
  const [params, setParams] = useSearchParams();
  const [granted = 'default'] = Object.keys(useIdentity().grants);
  const usual = useCan('viewer', 'default') ? 'default' : granted;
  const typed = params.get('namespace') ?? usual;
  const [namespace] = useDebouncedValue(typed || usual, 400);
  const [mayRead, mayEdit] = [useCan('viewer', namespace), useCan('operator', namespace)];
  return (
    <>
      <PageHeader
        title="Backup storages"
        actions={
          <TextInput
            label="Namespace"
            value={typed}
            onChange={({ target }) => setParams({ namespace: target.value }, { replace: true })}
          />
        }
      >
        A database can use the storages of its namespace.
      </PageHeader>
      {mayRead ? (
        <Storages namespace={namespace} mayEdit={mayEdit} />
      ) : (
        <Empty title={`You have no role in ${namespace}`} />
      )}
    </>
  );
}

export function Storages({ namespace, mayEdit }: { namespace: string; mayEdit: boolean }): ReactNode {
  const storages = useList('backupstorages', namespace);
  const [adding, setAdding] = useState(false);
  const [editing, setEditing] = useState<BackupStorage>();
  const [deleting, setDeleting] = useState<BackupStorage>();
  const [encrypting, setEncrypting] = useState<BackupStorage>();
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
                  {mayEdit && spec.type === 'S3' && status?.phase !== 'Ready' && (
                    <div className="muted small">
                      Edit changes its keys, which are stored in spec.credentialsSecretRef.
                    </div>
                  )}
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
                    {hasForm(storage) && <SmallButton onClick={() => setEditing(storage)}>Edit</SmallButton>}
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
          action={(values) => saveStorage(encrypting.metadata, values, encrypting)}
          onClose={() => setEncrypting(undefined)}
        >
          <PasswordField required />
        </FormDialog>
      )}
      {adding && <StorageForm namespace={namespace} onClose={() => setAdding(false)} />}
      {editing && <StorageForm namespace={namespace} old={editing} onClose={() => setEditing(undefined)} />}
    </Card>
  );
}
