import { type ReactNode, useState } from 'react';
import { belay } from '../../base/commandLine.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { useRequest } from '../api/action.ts';
import { at, call, deleteObject, useRelated } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { MongoDBUser } from '../api/types.ts';
import { LockOutDialog } from '../pages/LockOut.tsx';
import { Dialog, FormDialog } from '../ui/FormDialog.tsx';
import {
  byUid,
  Card,
  Copyable,
  Empty,
  Failure,
  Loaded,
  Notice,
  SmallButton,
  State,
  Table,
} from '../ui/parts.tsx';
import { ConnectionStrings } from './ConnectionStrings.tsx';
import { type DatabaseProps, managerOf, useRights } from './rights.ts';
import { AddUser, EditUser, ResetPassword } from './UserForms.tsx';

const Shell = ({ database: { metadata, spec }, user }: DatabaseProps & { user: string }): ReactNode => (
  <>
    <h3>Open mongosh as {user}</h3>
    <Copyable text={belay(metadata.namespace, 'connect', metadata.name, '--user', user)} />
    {spec.platform === 'kubernetes' && (
      <div className="muted small">Run it in the control plane's pod, with kubectl exec -it.</div>
    )}
  </>
);

export function Connect({ database }: DatabaseProps): ReactNode {
  const { readPasswords } = useRights(database);
  if (isBackupsOnlySpec(database.spec))
    return (
      <Card title="Connection string">
        <div className="muted">
          It lists your own members. Belay only backs them up, so use your own users and certificates.
        </div>
        {database.status?.connectionString && <Copyable text={database.status.connectionString} />}
      </Card>
    );
  return (
    <>
      <Card title="Connection string">
        <div className="muted">
          It has no credentials.{' '}
          {readPasswords
            ? 'For a complete one, choose Show credentials beside a user.'
            : `Add a user's name and password. Only an admin of ${database.metadata.namespace} can read passwords.`}
        </div>
        <ConnectionStrings database={database} connection={database.status ?? {}} />
        {readPasswords && <Shell database={database} user="databaseAdmin" />}
      </Card>
      <Users database={database} />
    </>
  );
}

const hasPassword = ({ spec }: MongoDBUser): boolean =>
  spec.db !== '$external' && spec.scramSecretKeyRef === undefined;

function Users({ database }: DatabaseProps): ReactNode {
  const { namespace } = database.metadata;
  const { edit, readPasswords } = useRights(database);
  // Unlike the other changes, this one is also allowed for users that Kubernetes manages.
  const mayLockOut = useCan('operator', namespace);
  const users = useRelated(database.metadata, 'MongoDBUser');
  const [adding, setAdding] = useState(false);
  const [deleting, setDeleting] = useState<MongoDBUser>();
  const [editing, setEditing] = useState<MongoDBUser>();
  const [resetting, setResetting] = useState<MongoDBUser>();
  const [lockingOut, setLockingOut] = useState<MongoDBUser['metadata']>();
  const [reset, setReset] = useState<{ username: string; applied: boolean }>();
  const reveal = useRequest((user: string) =>
    call('POST namespaces/{ns}/mongodb/{name}/connection', { ...at(database.metadata), body: { user } }),
  );
  const empty = (
    <Empty title="No application users">
      {managerOf(database)
        ? 'Create MongoDBUser resources in Kubernetes.'
        : 'Give each application a user of its own.'}
    </Empty>
  );
  const revealed = users.data?.items.find(({ metadata }) => metadata.name === reveal.variables)?.spec;
  return (
    <Card title="Users" actions={edit && <SmallButton onClick={() => setAdding(true)}>Add user</SmallButton>}>
      <Failure error={reveal.error} />
      {reset && (
        <Notice
          tone={reset.applied ? 'good' : 'warn'}
          title={`The password of ${reset.username} is ${reset.applied ? 'replaced' : 'stored'}`}
        >
          {!reset.applied && 'The old one works until the user is Ready again.'}
        </Notice>
      )}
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
                mayLockOut &&
                ((user) =>
                  user.metadata.namespace === namespace &&
                  !user.metadata.deletionTimestamp && (
                    <>
                      {readPasswords && (
                        <SmallButton onClick={() => reveal.mutate(user.metadata.name)}>
                          Show credentials
                        </SmallButton>
                      )}
                      {edit && <SmallButton onClick={() => setEditing(user)}>Edit roles</SmallButton>}
                      {edit && hasPassword(user) && (
                        <SmallButton onClick={() => setResetting(user)}>Reset password</SmallButton>
                      )}
                      <SmallButton onClick={() => setLockingOut(user.metadata)}>Lock out</SmallButton>
                      {edit && <SmallButton onClick={() => setDeleting(user)}>Delete</SmallButton>}
                    </>
                  )),
            }}
          />
        )}
      </Loaded>
      {reveal.data && (
        <Dialog title={`Credentials of ${revealed?.username ?? reveal.variables}`} onClose={reveal.reset}>
          {reveal.data.warning && (
            <Notice tone="warn" title="These credentials may not work">
              {reveal.data.warning}
            </Notice>
          )}
          <ConnectionStrings
            database={database}
            connection={reveal.data}
            user={reveal.variables}
            roles={revealed?.roles}
          />
          {reveal.data.password !== undefined && <Shell database={database} user={reveal.variables} />}
          <div className="muted">This read is recorded in the audit log.</div>
        </Dialog>
      )}
      {adding && <AddUser database={database} onClose={() => setAdding(false)} />}
      {editing && <EditUser database={database} user={editing} onClose={() => setEditing(undefined)} />}
      {resetting && (
        <ResetPassword
          database={database}
          user={resetting}
          onDone={(applied) => setReset({ username: resetting.spec.username, applied })}
          onClose={() => setResetting(undefined)}
        />
      )}
      {lockingOut && (
        <LockOutDialog
          target={{ name: lockingOut.name, body: { namespace, users: [lockingOut.name] } }}
          onClose={() => setLockingOut(undefined)}
        />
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
