/** The progress of an adoption, and the ways to end it. */
import { Button, Checkbox } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import { navigate } from 'wouter/use-browser-location';
import type { AdoptionStage } from '../../model/kinds/adoption.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { textAt } from '../../model/schema/paths.ts';
import { ApiError, at, call, deleteObject } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { ObjectName } from '../api/types.ts';
import { type Job, JobDialog } from '../change/Review.tsx';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { words } from '../ui/format.ts';
import { Card, Copyable, Empty, Pill, SmallButton, Table } from '../ui/parts.tsx';

const STAGES: Readonly<Record<Exclude<AdoptionStage, 'Finished'>, string>> = {
  Checking: 'Belay checks the old members and starts its own. The replica set is unchanged.',
  BackupsOnly:
    'Belay runs one hidden member without a vote, and takes backups from it. You manage the other members.',
  Moving: "Belay's members copy the data and take the votes, one at a time.",
  AwaitingFinish:
    'Belay runs the replica set. One old member stays, so that the old connection string still works. Give your applications this one, then finish:',
  Finishing: 'Belay removes the last old member and replaces the old key.',
  Aborting: 'The old members get their votes back.',
  Aborted: "The old members run the replica set again. Belay's members are no longer needed.",
};

const adoptUrl = ({ metadata: { name, namespace } }: DatabaseProps['database']): string =>
  `/adopt?${new URLSearchParams({ name, namespace })}`;

export function Adoption({ database }: DatabaseProps): ReactNode {
  const { adoption, connectionString, remedies = [] } = database.status ?? {};
  const { edit } = useRights(database);
  const mayDiscover = useCan('operator');
  const [job, setJob] = useState<Job>();
  const [deleting, setDeleting] = useState(false);
  if (adoption === undefined || adoption.stage === 'Finished') return null;
  const { stage, externalMembers, clients, directClients } = adoption;
  const start = (type: string, title: string) => () => setJob({ title, kind: 'Operation', spec: { type } });
  const paused = remedies.some(({ action }) => action === 'ResumeAdoption');
  const isBackupsOnly = isBackupsOnlySpec(database.spec);
  const actions = (
    <>
      {stage === 'BackupsOnly' && isBackupsOnly && mayDiscover && (
        <Button size="xs" variant="default" component={Link} href={adoptUrl(database)}>
          Adopt…
        </Button>
      )}
      {(paused || stage === 'Aborting') && (
        <SmallButton onClick={start('ResumeAdoption', 'Resume the adoption')}>Resume…</SmallButton>
      )}
      {['Checking', 'Moving', 'AwaitingFinish'].includes(stage) && (
        <SmallButton onClick={start('AbortAdoption', 'Abort the adoption')}>Abort…</SmallButton>
      )}
      {stage === 'AwaitingFinish' && (
        <Button size="xs" onClick={start('FinishAdoption', 'Finish the adoption')}>
          Finish…
        </Button>
      )}
      {stage === 'Aborted' && <SmallButton onClick={() => setDeleting(true)}>Remove from Belay…</SmallButton>}
    </>
  );
  return (
    <Card
      title={isBackupsOnly ? 'Backups only' : 'Adoption'}
      actions={
        <>
          <Pill tone="info">{words(stage)}</Pill>
          {edit && actions}
        </>
      }
    >
      <div>{STAGES[stage]}</div>
      {stage === 'AwaitingFinish' && connectionString && <Copyable text={connectionString} />}
      {externalMembers.length > 0 && (
        <div className="muted">
          {isBackupsOnly ? 'Your members' : 'Old members'}: {externalMembers.join(', ')}
        </div>
      )}
      {stage === 'AwaitingFinish' && externalMembers.length > 0 && (
        <Table
          rows={clients ?? []}
          rowKey={({ address, application }) => `${address} ${application}`}
          empty={
            <Empty
              title={
                clients ? 'No recent client of the old member was found' : 'The old member does not respond'
              }
            >
              An application that connected earlier may still have the old connection string.
            </Empty>
          }
          columns={{
            'Client of the old member': ({ address }) => address,
            Application: ({ application }) => application,
            Connected: ({ connected }) => (connected ? 'now' : 'in the last hour'),
          }}
        />
      )}
      {directClients && (
        <Table
          rows={directClients}
          rowKey={({ address, application }) => `${address} ${application}`}
          empty={null}
          columns={{
            'Client that may not follow the set': ({ address }) => address,
            Application: ({ application }) => application,
            'Connected only to': ({ member }) => member,
          }}
        />
      )}
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
      {deleting && (
        <Removal database={database} title="Remove from Belay" onClose={() => setDeleting(false)}>
          Belay deletes its own members. The old members and their data stay as they are.
        </Removal>
      )}
    </Card>
  );
}

export function WatchActions({ database }: DatabaseProps): ReactNode {
  const secret = textAt(database.spec, 'watch', 'secretRef', 'name');
  const [deletesSecret, setDeletesSecret] = useState(true);
  const [deleting, setDeleting] = useState(false);
  return (
    <>
      {useCan('operator') && (
        <Button component={Link} href={adoptUrl(database)}>
          Adopt…
        </Button>
      )}
      <Button variant="default" onClick={() => setDeleting(true)}>
        Stop watching…
      </Button>
      {deleting && (
        <Removal
          database={database}
          title="Stop watching"
          secret={deletesSecret ? secret : undefined}
          onClose={() => setDeleting(false)}
        >
          The replica set stays as it is. Maintenance locks no longer take its members into account.
          <Checkbox
            label={`Also delete the Secret ${secret}`}
            description="It has the connection string, with the password of the monitoring user."
            checked={deletesSecret}
            onChange={({ target }) => setDeletesSecret(target.checked)}
          />
        </Removal>
      )}
    </>
  );
}

const deleteSecret = (secret: ObjectName): Promise<unknown> =>
  call('DELETE namespaces/{ns}/secrets/{name}', at(secret)).catch((error) => {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
  });

function Removal({
  database: { metadata },
  title,
  secret,
  onClose,
  children,
}: DatabaseProps & {
  title: string;
  secret?: string | undefined;
  onClose: () => void;
  children: ReactNode;
}): ReactNode {
  const remove = async (): Promise<void> => {
    // The other deployment keeps every write.
    await deleteObject('mongodb', metadata, { acceptLoss: 'writes' });
    if (secret !== undefined) await deleteSecret({ namespace: metadata.namespace, name: secret });
    navigate('/');
  };
  return (
    <FormDialog title={`${title}: ${metadata.name}`} submit={title} action={remove} onClose={onClose}>
      {children}
    </FormDialog>
  );
}
