import { Checkbox, Group, NativeSelect } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import type { ActionRow, TaskRow } from '../../api/maintenance.ts';
import { belay } from '../../base/commandLine.ts';
import { formatList } from '../../base/units.ts';
import { call, hasStatus, uniqueName, useGet } from '../api/client.ts';
import { useCan, useIdentity } from '../api/session.ts';
import { Dialog, Field, FormDialog } from '../ui/FormDialog.tsx';
import { utc, words } from '../ui/format.ts';
import { Card, Copyable, Empty, Loaded, Notice, Pill, SmallButton, Table } from '../ui/parts.tsx';

const PREFIX = 'console';
const isGranted = ({ state }: ActionRow): boolean => state === 'performed';
const isWaiting = ({ state }: ActionRow): boolean => state === 'pending';
const holdsLocks = ({ groups }: TaskRow): boolean => groups.flat().some(({ id }) => id !== null);
const subjectOf = ({ scope }: ActionRow): string => scope.host ?? scope.node ?? 'disks';
const subjectsOf = ({ groups }: TaskRow): string => formatList([...new Set(groups.flat().map(subjectOf))]);
/** Its name is generated, and means nothing to a user. */
const isFromConsole = ({ name }: TaskRow): boolean => name.startsWith(`${PREFIX}-`);

/** No amount of waiting would get the request granted. */
const isImpossible = (error: unknown): boolean => hasStatus(error, 422);

const Duration = ({ label }: { label: string }): ReactNode => (
  <NativeSelect
    name="duration"
    label={label}
    defaultValue="1h"
    data={['15m', '30m', '1h', '2h', '4h', '12h', '24h']}
  />
);

export function TakeDown({ host, onClose }: { host: string; onClose: () => void }): ReactNode {
  const query = useQuery({
    queryKey: ['explain', host],
    queryFn: () => call('POST maintenance/explain', { body: { hosts: [host] } }),
    gcTime: 0,
    refetchInterval: ({ state }) => !isImpossible(state.error) && 2000,
  });
  const [name] = useState(() => uniqueName(PREFIX));
  const mayLock = useCan('operator');
  const actions = query.data?.groups.flat() ?? [];
  const obstacle = actions.find((action) => !isGranted(action));
  const primaries = actions.flatMap((action) => action.primaries ?? []);
  const title = `Can I take ${host} down now?`;
  const { name: me } = useIdentity();
  const earlier = useGet('GET maintenance/tasks', { query: { owner: me } }).data?.items.find(
    (task) =>
      task.name !== name &&
      isFromConsole(task) &&
      task.groups.flat().some((action) => action.scope.host === host && isWaiting(action)),
  );
  if (earlier !== undefined)
    return (
      <Dialog title={title} onClose={onClose}>
        <Notice tone="info" title="Not yet">
          Your request for this host is queued. It is granted while this page is open, as soon as that is
          safe.
        </Notice>
      </Dialog>
    );
  if (isImpossible(query.error))
    return (
      <Dialog title={title} onClose={onClose}>
        <Notice tone="bad" title="No">
          {query.error?.message}
        </Notice>
        {mayLock && (
          <>
            To accept the downtime and lock it anyway, run:
            <Copyable
              text={belay(
                null,
                'maintenance',
                'create',
                '--host',
                host,
                '--mode',
                'force',
                '--duration',
                '1h',
                '--reason',
                'maintenance',
              )}
            />
          </>
        )}
      </Dialog>
    );
  const answer = (
    <Loaded query={query}>
      {(task) => (
        <>
          {task.switch?.disabled ? (
            <Notice tone="bad" title="Not now">
              An admin has switched maintenance off.
            </Notice>
          ) : obstacle ? (
            <Notice tone="bad" title="Not now">
              {obstacle.message || words(obstacle.reason)}
            </Notice>
          ) : (
            <Notice tone="good" title="Yes, once it is locked">
              The availability rules of every database on it allow this.
              {primaries.length > 0 &&
                ` Writes pause for an election when ${primaries.join(' or ')} stops being primary.`}
            </Notice>
          )}
          <Group gap={6}>
            {actions
              .flatMap((action) => [...new Set(action.members)])
              .map((member) => (
                <Pill key={member}>{member}</Pill>
              ))}
          </Group>
        </>
      )}
    </Loaded>
  );
  if (!mayLock)
    return (
      <Dialog title={title} onClose={onClose}>
        {answer}
      </Dialog>
    );
  const lock = ({ stepDown, ...fields }: Readonly<Record<string, string>>): Promise<unknown> =>
    call('POST maintenance/tasks', {
      body: { ...fields, name, hosts: [host], stepDown: stepDown !== undefined },
    });
  return (
    <FormDialog
      title={title}
      submit={obstacle ? 'Queue the request' : 'Lock the host'}
      disabled={query.data?.switch?.disabled !== false}
      action={lock}
      onClose={onClose}
    >
      {answer}
      <div className="fields">
        <Field name="reason" label="Reason" placeholder="kernel update" maxLength={128} data-autofocus />
        <Duration label="Duration" />
      </div>
      <Checkbox name="stepDown" label="Step down primaries before the lock is granted" defaultChecked />
    </FormDialog>
  );
}

export function Tasks(): ReactNode {
  const { name: me } = useIdentity();
  const [operate, admin] = [useCan('operator'), useCan('admin')];
  const [dropping, setDropping] = useState<TaskRow>();
  const [extending, setExtending] = useState<TaskRow>();
  const off = useGet('GET maintenance/switch', {}, 10_000).data;
  // A waiting task is granted only when its client asks again. Other clients' tasks are left to them.
  const retries = (task: TaskRow): boolean =>
    operate &&
    !off?.disabled &&
    task.owner === me &&
    isFromConsole(task) &&
    task.groups.flat().some(isWaiting);
  const tasks = useQuery({
    queryKey: ['tasks'],
    queryFn: async () => {
      const { items } = await call('GET maintenance/tasks', { query: { all: true } });
      return Promise.all(
        items.map((task) =>
          retries(task) ? call('POST maintenance/tasks/{name}/refresh', { params: task }) : task,
        ),
      );
    },
  });
  return (
    <Card title="Locks and waiting tasks">
      {off?.disabled && (
        <Notice tone="warn" title={`Maintenance was switched off by ${off.by}`}>
          No lock is granted until an admin runs <code>belay maintenance switch on</code>.
        </Notice>
      )}
      <Loaded query={tasks}>
        {(items) => (
          <Table
            rows={items}
            rowKey={({ name }) => name}
            empty={<Empty title="Nothing is locked or waiting" />}
            columns={{
              Task: (task) => (
                <>
                  {task.reason || (task.holder ? 'A change by Belay' : `Maintenance by ${task.owner}`)}
                  <div className="muted small">
                    {task.holder ? 'Belay' : task.owner}
                    {!task.holder && !isFromConsole(task) && ` · ${task.name}`}
                  </div>
                </>
              ),
              Details: (task) => (
                <>
                  {task.groups.flat().map((action) => (
                    <div key={subjectOf(action)}>
                      <Pill tone={isGranted(action) ? 'good' : 'warn'}>
                        {isGranted(action) ? 'Locked' : 'Waiting'}
                      </Pill>{' '}
                      <strong>{subjectOf(action)}</strong>{' '}
                      {isGranted(action) ? (
                        <span className="muted">
                          until {action.deadline ? `${utc(action.deadline)} UTC` : 'released'}
                        </span>
                      ) : (
                        <div>{action.message || words(action.reason)}</div>
                      )}
                    </div>
                  ))}
                  {retries(task) && (
                    <div className="muted small">
                      Keep the host up until it is locked. The request is retried while this page is visible.
                    </div>
                  )}
                </>
              ),
              Actions:
                operate &&
                ((task) =>
                  task.holder === null && (
                    <>
                      {holdsLocks(task) && (admin || task.owner === me) && (
                        <SmallButton onClick={() => setExtending(task)}>Extend</SmallButton>
                      )}
                      <SmallButton onClick={() => setDropping(task)}>
                        {holdsLocks(task) ? 'Release' : 'Withdraw'}
                      </SmallButton>
                    </>
                  )),
            }}
          />
        )}
      </Loaded>
      {dropping && (
        <FormDialog
          title={`End the maintenance of ${subjectsOf(dropping)}`}
          submit="End task"
          action={() => call('DELETE maintenance/tasks/{name}', { params: dropping })}
          onClose={() => setDropping(undefined)}
        >
          This releases its locks and withdraws its requests, so other hosts may then be taken down. Make sure
          that {dropping.owner === me ? 'you have' : `${dropping.owner} has`} finished.
        </FormDialog>
      )}
      {extending && (
        <FormDialog
          title={`Extend the maintenance of ${subjectsOf(extending)}`}
          submit="Extend"
          action={({ duration = '' }) =>
            call('POST maintenance/tasks/{name}/extend', { params: extending, body: { duration, all: true } })
          }
          onClose={() => setExtending(undefined)}
        >
          <Duration label="Duration from now" />
          <div className="muted">A lock that already lasts longer is not shortened.</div>
        </FormDialog>
      )}
    </Card>
  );
}
