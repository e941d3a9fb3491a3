/** The dialogs that add a user, change its roles and reset its password. */
import { NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import {
  ApiError,
  at,
  call,
  createObject,
  documentOf,
  invalidField,
  patchObject,
  unchangedVersion,
} from '../api/client.ts';
import type { MongoDBUser, ObjectName } from '../api/types.ts';
import { useDraft } from '../ui/drafts.ts';
import { Field, FormDialog } from '../ui/FormDialog.tsx';
import { SmallButton } from '../ui/parts.tsx';
import { type DatabaseProps, useRights } from './rights.ts';
import { userObjectName } from './userName.ts';

type Roles = MongoDBUser['spec']['roles'];
type Props = DatabaseProps & { readonly onClose: () => void };

const DATABASE_ROLES = ['readWrite', 'read', 'dbAdmin', 'userAdmin', 'dbOwner'];
/** These exist only in admin. */
const ADMIN_ROLES = [
  'readAnyDatabase',
  'readWriteAnyDatabase',
  'dbAdminAnyDatabase',
  'userAdminAnyDatabase',
  'clusterMonitor',
  'clusterAdmin',
  'backup',
  'restore',
  'root',
];
const NEW_ROLE = { name: 'readWrite', db: '' };

/** The rows can be added and removed, so the roles are one draft. Their controls turn `autoComplete` off to stay out of the form's. */
function useRoles(
  key: string,
  initial: Roles,
  onClose: () => void,
): { roles: Roles; setRoles: (roles: Roles) => void; close: () => void } {
  const [roles = initial, setRoles] = useDraft<Roles>(`${key} roles`);
  const close = (): void => {
    setRoles(undefined);
    onClose();
  };
  return { roles, setRoles, close };
}

function RoleFields({
  database,
  roles,
  onChange,
}: DatabaseProps & { roles: Roles; onChange: (roles: Roles) => void }): ReactNode {
  const fixed = new Map([
    ...ADMIN_ROLES.map((name) => [name, 'admin'] as const),
    ...(database.spec.security.roles ?? []).map(({ role, db }) => [role, db] as const),
  ]);
  const names = [...new Set([...DATABASE_ROLES, ...fixed.keys(), ...roles.map(({ name }) => name)])];
  const set = (index: number, role: Roles[number]): void =>
    onChange(roles.map((old, i) => (i === index ? role : old)));
  return (
    <>
      {roles.map(({ name, db }, index) => (
        <div className="fields removable" key={index}>
          <NativeSelect
            label="Role"
            autoComplete="off"
            data={names}
            value={name}
            onChange={({ target: { value } }) =>
              set(index, { name: value, db: fixed.get(value) ?? (fixed.has(name) ? '' : db) })
            }
          />
          <Field
            path={`spec.roles[${index}].db`}
            label="On database"
            autoComplete="off"
            withAsterisk={false}
            required
            value={db}
            onChange={({ target }) => set(index, { name, db: target.value })}
          />
          <SmallButton onClick={() => onChange(roles.filter((_, i) => i !== index))}>Remove</SmallButton>
        </div>
      ))}
      <div>
        <SmallButton onClick={() => onChange([...roles, NEW_ROLE])}>Add role</SmallButton>
      </div>
    </>
  );
}

const PasswordInput = ({ database }: DatabaseProps): ReactNode => (
  <Field
    name="password"
    label="Password"
    type="password"
    autoComplete="new-password"
    description={`Leave it empty to generate one. ${
      useRights(database).readPasswords
        ? 'Show credentials then displays it.'
        : `Only an admin of ${database.metadata.namespace} can read a generated password.`
    }`}
  />
);

const setPassword = (user: ObjectName, password: string | undefined): Promise<{ applied: boolean }> =>
  call('POST namespaces/{ns}/mongodbusers/{name}/password', {
    ...at(user),
    body: { password: password || undefined },
  }).catch((error) => {
    throw error instanceof ApiError && error.code === 'PasswordRejected'
      ? invalidField('password', [error.message, error.fix].filter(Boolean).join('; '))
      : error;
  });

export function AddUser({ database, onClose }: Props): ReactNode {
  const { name, namespace } = database.metadata;
  const { roles, setRoles, close } = useRoles(`${namespace}/${name}`, [NEW_ROLE], onClose);
  // If the password is refused, the next attempt must not create the user again.
  const [created, setCreated] = useState<ObjectName>();
  const add = async ({ username = '', password }: Readonly<Record<string, string>>): Promise<void> => {
    const metadata = created ?? {
      namespace,
      name: userObjectName(name, username),
    };
    const spec = {
      username,
      mongodbResourceRef: { name },
      roles,
      connectionStringSecretName: `${metadata.name}-connection`,
    };
    if (created === undefined)
      await createObject('mongodbusers', namespace, documentOf('MongoDBUser', metadata, spec)).catch(
        (error) => {
          const isTaken =
            error instanceof ApiError && error.problems.some(({ path }) => path === 'metadata.name');
          throw isTaken ? invalidField('spec.username', 'This user exists already.') : error;
        },
      );
    setCreated(metadata);
    if (password) await setPassword(metadata, password);
  };
  return (
    <FormDialog
      title="Add user"
      submit={created ? 'Set password' : 'Create user'}
      action={add}
      onClose={close}
    >
      <Field
        name="username"
        path="spec.username"
        label="Username"
        required
        readOnly={created !== undefined}
        data-autofocus
      />
      <PasswordInput database={database} />
      {created ? (
        'The user is created. It has a generated password until this one is set.'
      ) : (
        <RoleFields database={database} roles={roles} onChange={setRoles} />
      )}
    </FormDialog>
  );
}

export function EditUser({ database, user, onClose }: Props & { user: MongoDBUser }): ReactNode {
  const { uid, generation } = user.metadata;
  const { roles, setRoles, close } = useRoles(`${uid} ${generation}`, user.spec.roles, onClose);
  return (
    <FormDialog
      title={`Roles of ${user.spec.username}`}
      submit="Save roles"
      action={() => patchObject('mongodbusers', user, { spec: { roles } })}
      onClose={close}
    >
      <RoleFields database={database} roles={roles} onChange={setRoles} />
    </FormDialog>
  );
}

export function ResetPassword({
  database,
  user,
  onDone,
  onClose,
}: Props & { user: MongoDBUser; onDone: (applied: boolean) => void }): ReactNode {
  const { namespace, name } = database.metadata;
  const source = user.spec.passwordSecretKeyRef?.name;
  return (
    <FormDialog
      title={`Reset the password of ${user.spec.username} on ${namespace}/${name}`}
      submit="Reset password"
      confirm={user.spec.username}
      action={async ({ password }) => {
        await unchangedVersion('mongodbusers', user);
        onDone((await setPassword(user.metadata, password)).applied);
      }}
      onClose={onClose}
    >
      <div>
        Open connections stay authenticated; new ones need the new password. To end them too, choose Lock out
        instead.
        {source &&
          ` It replaces the value in the Secret ${source}, so update any file that defines that Secret.`}
      </div>
      <PasswordInput database={database} />
    </FormDialog>
  );
}
