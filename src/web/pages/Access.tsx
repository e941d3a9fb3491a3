import { type ReactNode, useState } from 'react';
import type { Access as Entry } from '../../api/lockOut.ts';
import { accessNotes } from '../../api/lockOutText.ts';
import { useGet } from '../api/client.ts';
import { Card, Empty, Loaded, Notice, PageHeader, Pill, SmallButton, Table } from '../ui/parts.tsx';
import { LockOutDialog, type LockOutTarget } from './LockOut.tsx';

const TOKEN_KINDS: readonly Entry['kind'][] = ['token', 'session', 'sign-in-link', 'join-token', 'api-key'];

function targetOf({ kind, id, name, namespace }: Entry): LockOutTarget | undefined {
  if (kind === 'user' && namespace !== null) return { name: id, body: { namespace, users: [id] } };
  return TOKEN_KINDS.includes(kind) ? { name, body: { tokens: [id] } } : undefined;
}

export function Access(): ReactNode {
  const list = useGet('GET access', {}, 60_000);
  const [target, setTarget] = useState<LockOutTarget>();
  return (
    <>
      <PageHeader title="Access">
        The users in MongoDB, and the tokens, keys, client certificates and hosts.
      </PageHeader>
      <Card title="Who has access">
        <Loaded query={list}>
          {({ items, unknown }) => (
            <>
              {unknown.length > 0 && (
                <Notice tone="warn" title="Some users are not listed">
                  {unknown
                    .map(({ namespace, database, reason }) => `${namespace}/${database}: ${reason}`)
                    .join('; ')}
                </Notice>
              )}
              <Table
                rows={items}
                rowKey={({ kind, namespace, id, shard }) => [kind, namespace, id, shard].join()}
                pageSize={50}
                empty={<Empty title="No users or certificates" />}
                columns={{
                  Name: ({ name, id, namespace }) => (
                    <>
                      {name}
                      <div className="muted small">{namespace === null ? id : `${id} in ${namespace}`}</div>
                    </>
                  ),
                  Kind: ({ kind }) => kind.replaceAll('-', ' '),
                  Rights: ({ rights }) => rights || '–',
                  Notes: (entry) => accessNotes(entry).map((note) => <Pill key={note}>{note}</Pill>),
                  Actions: (entry) =>
                    targetOf(entry) && (
                      <SmallButton onClick={() => setTarget(targetOf(entry))}>Lock out</SmallButton>
                    ),
                }}
              />
            </>
          )}
        </Loaded>
      </Card>
      {target && <LockOutDialog target={target} onClose={() => setTarget(undefined)} />}
    </>
  );
}
