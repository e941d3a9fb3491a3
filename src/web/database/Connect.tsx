import { NativeSelect, TextInput } from '@mantine/core';
import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { belay } from '../../base/commandLine.ts';
import type { MongoDBUser } from '../../model/index.ts';
import {
  collectionPath,
  deleteObject,
  documentOf,
  get,
  objectPath,
  request,
  useAction,
  useRelated,
} from '../api/client.ts';
import { Dialog, FormDialog } from '../ui/FormDialog.tsx';
import { byUid, Card, Copyable, Empty, Failure, Loaded, SmallButton, State, Table } from '../ui/parts.tsx';
import { type DatabaseProps, managerOf, useRights } from './rights.ts';

interface Connection {
  readonly connectionString?: string;
  readonly publicConnectionString?: string;
}

const Strings = ({ connectionString, publicConnectionString }: Connection): ReactNode => (
  <>
    {connectionString ? (
      <Copyable text={connectionString} />
    ) : (
      <Empty title="The database has no address yet" />
    )}
    {publicConnectionString && (
      <>
        <h3>From outside</h3>
        <Copyable text={publicConnectionString} />
      </>
    )}
  </>
);

export function Connect({ database }: DatabaseProps): ReactNode {
  const { metadata, status } = database;
  const download = useAction(async () => {
    const { caPem } = await get<{ caPem: string }>(`${objectPath('mongodb', metadata)}/connection`);
    const href = `data:application/x-pem-file,${encodeURIComponent(caPem)}`;
    Object.assign(document.createElement('a'), { href, download: `${metadata.name}-ca.pem` }).click();
  });
  return (
    <>
      <Card
        title="Connection string"
        actions={
          status?.connectionString?.includes('tls=true') && (
            <SmallButton onClick={() => download.mutate()}>Download the CA certificate</SmallButton>
          )
        }
      >
        <Failure error={download.error} />
        <Strings {...status} />
        <h3>Open mongosh</h3>
        <Copyable text={belay(metadata.namespace, 'connect', metadata.name)} />
      </Card>
      <Users database={database} />
    </>
  );
}

function Users({ database }: DatabaseProps): ReactNode {
  const { name, namespace } = database.metadata;
  const { edit, readPasswords } = useRights(database);
  const users = useRelated<MongoDBUser>(database.metadata, 'MongoDBUser');
  const [adding, setAdding] = useState(false);
  const [deleting, setDeleting] = useState<MongoDBUser>();
  const reveal = useMutation({
    mutationFn: (user: string) =>
      request<Connection>('POST', `${objectPath('mongodb', database.metadata)}/connection`, { user }),
  });
  const add = ({ username = '', role, db }: Readonly<Record<string, string>>): Promise<unknown> => {
    const metadata = {
      namespace,
      name: [name, ...(username.toLowerCase().match(/[a-z0-9]+/g) ?? [])].join('-'),
    };
    const spec = {
      username,
      mongodbResourceRef: { name },
      roles: [{ name: role, db }],
      connectionStringSecretName: `${metadata.name}-connection`,
    };
    return request(
      'POST',
      collectionPath('mongodbusers', namespace),
      documentOf('MongoDBUser', metadata, spec),
    );
  };
  const empty = (
    <Empty title="No application users">
      {managerOf(database)
        ? 'Create MongoDBUser resources in Kubernetes.'
        : 'Give each application a user of its own.'}
    </Empty>
  );
  return (
    <Card title="Users" actions={edit && <SmallButton onClick={() => setAdding(true)}>Add user</SmallButton>}>
      <Failure error={reveal.error} />
      <Loaded query={users}>
        {({ items }) => (
          <Table
            rows={items}
            rowKey={byUid}
            empty={empty}
            columns={{
              User: ({ spec }) => (
                <>
                  {spec.username}
                  <div className="muted small">{spec.db}</div>
                </>
              ),
              Roles: ({ spec }) => spec.roles.map((role) => `${role.name}@${role.db}`).join(', ') || '–',
              State: ({ status }) => (
                <>
                  <State of={status?.phase} />
                  {status?.phase !== 'Ready' && <div className="muted small">{status?.message}</div>}
                </>
              ),
              Actions:
                (edit || readPasswords) &&
                ((user) =>
                  user.metadata.namespace === namespace &&
                  !user.metadata.deletionTimestamp && (
                    <>
                      {readPasswords && (
                        <SmallButton onClick={() => reveal.mutate(user.metadata.name)}>
                          Show credentials
                        </SmallButton>
                      )}
                      {edit && <SmallButton onClick={() => setDeleting(user)}>Delete</SmallButton>}
                    </>
                  )),
            }}
          />
        )}
      </Loaded>
      {reveal.data && (
        <Dialog title={`Credentials of ${reveal.variables}`} onClose={reveal.reset}>
          <Strings {...reveal.data} />
          <div className="muted">This read is recorded in the audit log.</div>
        </Dialog>
      )}
      {adding && (
        <FormDialog title="Add user" submit="Create user" action={add} onClose={() => setAdding(false)}>
          <TextInput
            name="username"
            label="Username"
            description="Belay generates the password."
            required
            data-autofocus
          />
          <div className="fields">
            <NativeSelect name="role" label="Role" data={['readWrite', 'read', 'dbAdmin', 'dbOwner']} />
            <TextInput name="db" label="On database" required />
          </div>
        </FormDialog>
      )}
      {deleting && (
        <FormDialog
          title={`Delete user of ${database.metadata.namespace}/${database.metadata.name}`}
          submit="Delete user"
          confirm={deleting.spec.username}
          action={() => deleteObject('mongodbusers', deleting.metadata)}
          onClose={() => setDeleting(undefined)}
        >
          Applications that authenticate as this user lose access.
        </FormDialog>
      )}
    </Card>
  );
}
