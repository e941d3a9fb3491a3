import { Button, NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import type { Reply } from '../../api/client.ts';
import type { Role } from '../../base/access.ts';
import { DAY, SECOND } from '../../base/units.ts';
import { call, useGet } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import { Dialog, Field, FormDialog } from '../ui/FormDialog.tsx';
import { NamespacesInput, namespacesOf } from '../ui/NamespacesInput.tsx';
import { Ago, Card, Copyable, Empty, Loaded, PageHeader, Pill, SmallButton, Table } from '../ui/parts.tsx';
import { TokenReport } from './LockOut.tsx';

type Token = Reply<'GET tokens'>['items'][number];

const ROLES = [
  { value: 'viewer', label: 'viewer: reads status' },
  { value: 'operator', label: 'operator: also changes databases' },
  { value: 'admin', label: 'admin: also reads passwords' },
];
const LIFETIMES = [
  ...[1, 7, 30, 90, 365].map((days) => ({
    value: String((days * DAY) / SECOND),
    label: days === 1 ? 'In 1 day' : `In ${days} days`,
  })),
  { value: '', label: 'Never' },
];

export function Tokens(): ReactNode {
  const isAdmin = useCan('admin');
  const [adding, setAdding] = useState(false);
  const [created, setCreated] = useState<{ name: string; token: string }>();
  const create = async ({
    name = '',
    role,
    namespaces,
    ttl,
  }: Readonly<Record<string, string>>): Promise<void> => {
    const body = {
      name,
      role: role as Role,
      namespaces: namespacesOf(namespaces),
      ttlSeconds: ttl ? Number(ttl) : undefined,
    };
    setCreated({ name, token: (await call('POST tokens', { body })).token });
  };
  return (
    <>
      <PageHeader
        title="Tokens and sessions"
        actions={isAdmin && <Button onClick={() => setAdding(true)}>New token</Button>}
      >
        A token signs in to the console, the command line and the REST API.
      </PageHeader>
      {isAdmin ? (
        <>
          <TokenList title="API tokens" noun="token">
            Programs that use it lose access, and the browser sessions that it started end. That may include
            this one.
          </TokenList>
          <TokenList title="Browser sessions" noun="session">
            That browser is signed out. It may be this one.
          </TokenList>
        </>
      ) : (
        <Empty title="Tokens need the admin role for the whole installation" />
      )}
      {adding && (
        <FormDialog title="New token" submit="Create token" action={create} onClose={() => setAdding(false)}>
          <Field name="name" label="Name" description="The audit log shows it." required data-autofocus />
          <div className="fields">
            <NativeSelect name="role" label="Role" data={ROLES} />
            <NativeSelect
              name="ttl"
              label="Expires"
              data={LIFETIMES}
              defaultValue={String((90 * DAY) / SECOND)}
            />
          </div>
          <NamespacesInput />
        </FormDialog>
      )}
      {created && (
        <Dialog title={`Token ${created.name}`} onClose={() => setCreated(undefined)}>
          <div>
            Save it now; it will not be shown again. The command line reads it from <code>BELAY_TOKEN</code>.
          </div>
          <Copyable text={created.token} />
        </Dialog>
      )}
    </>
  );
}

/** `children` explains what revoking does. */
function TokenList({
  title,
  noun,
  children,
}: {
  title: string;
  noun: 'token' | 'session';
  children: ReactNode;
}): ReactNode {
  const tokens = useGet('GET tokens', { query: { sessions: noun === 'session' || undefined } }, 5000);
  const [revoking, setRevoking] = useState<Token>();
  return (
    <Card title={title}>
      <Loaded query={tokens}>
        {({ items }) => (
          <Table
            rows={[...items].sort((a, b) => b.createdAt.localeCompare(a.createdAt))}
            rowKey={({ id }) => id}
            pageSize={10}
            empty={<Empty title={`No ${noun}s`} />}
            columns={{
              Name: ({ name, id }) => (
                <>
                  {name}
                  <div className="muted small">{id}</div>
                </>
              ),
              Role: ({ grants }) =>
                Object.entries(grants)
                  .map(
                    ([namespace, role]) => `${role} in ${namespace === '*' ? 'all namespaces' : namespace}`,
                  )
                  .join(', '),
              Created: ({ createdAt }) => <Ago time={createdAt} />,
              Expires: ({ expiresAt, disabled }) =>
                disabled || Date.parse(expiresAt ?? '') <= Date.now() ? (
                  <Pill>{disabled ? 'Disabled' : 'Expired'}</Pill>
                ) : (
                  <Ago time={expiresAt} otherwise="Never" />
                ),
              Actions: (token) => <SmallButton onClick={() => setRevoking(token)}>Revoke</SmallButton>,
            }}
          />
        )}
      </Loaded>
      {revoking && (
        <FormDialog
          title={`Revoke the ${noun} ${revoking.name}`}
          submit={`Revoke ${noun}`}
          action={() => call('DELETE tokens/{id}', { params: revoking })}
          onClose={() => setRevoking(undefined)}
        >
          {children}
          <TokenReport id={revoking.id} />
        </FormDialog>
      )}
    </Card>
  );
}
