import { Button } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import type { Destination } from '../../api/notifications.ts';
import { formatCount } from '../../base/units.ts';
import { useAction } from '../api/action.ts';
import { call, useGet } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import {
  Ago,
  Card,
  Empty,
  Failure,
  Loaded,
  Notice,
  PageHeader,
  Pill,
  SmallButton,
  Table,
} from '../ui/parts.tsx';
import { DestinationForm } from './DestinationForm.tsx';

export function Notifications(): ReactNode {
  return (
    <>
      <PageHeader title="Notifications">
        Belay reports failures, with their remedies, to these destinations, and again when they resolve. A
        heartbeat tells a monitor that Belay itself works.
      </PageHeader>
      {useCan('admin') ? (
        <Destinations />
      ) : (
        <Empty title="Notifications need the admin role for the whole installation" />
      )}
    </>
  );
}

function Delivery({ problem, status: { failure, queued, delivered } }: Destination): ReactNode {
  if (problem !== undefined)
    return (
      <>
        <Pill tone="bad">Incomplete</Pill>
        <div className="muted small">
          {problem}; {formatCount(queued, 'alert')} queued
        </div>
      </>
    );
  if (failure !== undefined)
    return (
      <>
        <Pill tone="bad">Failing</Pill>
        <div className="muted small">
          {failure.message}; {formatCount(queued, 'alert')} queued, next attempt{' '}
          <Ago time={failure.retryAt} />
        </div>
      </>
    );
  if (queued > 0) return <Pill tone="info">Sending {formatCount(queued, 'alert')}</Pill>;
  if (delivered[0]?.warning !== undefined)
    return (
      <>
        <Pill tone="warn">Partly delivered</Pill>
        <div className="muted small">{delivered[0].warning}</div>
      </>
    );
  return delivered.length > 0 ? <Pill tone="good">Delivered</Pill> : <Pill>No alerts yet</Pill>;
}

function Destinations(): ReactNode {
  const destinations = useGet('GET notification-destinations', {});
  const items = destinations.data?.items ?? [];
  const [editing, setEditing] = useState<Destination | 'new'>();
  const [removing, setRemoving] = useState<string>();
  const test = useAction((name: string) =>
    call('POST notification-destinations/{name}/test', { params: { name } }),
  );
  // The result of a test does not apply to a changed destination.
  const close = (setDialog: (none: undefined) => void): void => {
    setDialog(undefined);
    test.reset();
  };
  const deliveries = items
    .flatMap(({ name, status }) => status.delivered.map((delivery) => ({ ...delivery, name })))
    .sort((a, b) => b.at.localeCompare(a.at));
  return (
    <>
      <Card
        title="Destinations"
        actions={
          <Button size="xs" onClick={() => setEditing('new')}>
            Add destination
          </Button>
        }
      >
        <Failure error={test.error} />
        {test.data && (
          <Notice
            tone={test.data.delivered ? 'good' : 'bad'}
            title={`The test of ${test.variables} ${test.data.delivered ? 'was delivered' : 'failed'}`}
          >
            {test.data.message}
          </Notice>
        )}
        <Loaded query={destinations}>
          {() => (
            <Table
              rows={items}
              rowKey={({ name }) => name}
              empty={<Empty title="No destinations yet">Failures are shown only here in the console.</Empty>}
              columns={{
                Name: ({ name, format, domain, to = [], declared }) => (
                  <>
                    <strong>{name}</strong>
                    <div className="muted small">
                      {[format, domain, ...to, declared && 'declared in the configuration']
                        .filter(Boolean)
                        .join(', ')}
                    </div>
                  </>
                ),
                Namespaces: ({ namespaces }) => namespaces?.join(', ') ?? 'All',
                'Open problems': ({ status }) => status.firing,
                Delivery: (destination) =>
                  test.variables === destination.name && test.data?.delivered === false ? (
                    <Pill tone="bad">Test failed</Pill>
                  ) : (
                    <Delivery {...destination} />
                  ),
                Actions: (destination) => (
                  <>
                    <SmallButton
                      loading={test.isPending && test.variables === destination.name}
                      onClick={() => test.mutate(destination.name)}
                    >
                      Send a test
                    </SmallButton>
                    {!destination.declared && (
                      <>
                        <SmallButton onClick={() => setEditing(destination)}>Replace</SmallButton>
                        <SmallButton onClick={() => setRemoving(destination.name)}>Remove</SmallButton>
                      </>
                    )}
                  </>
                ),
              }}
            />
          )}
        </Loaded>
      </Card>
      {deliveries.length > 0 && (
        <Card title="Recent deliveries">
          <Table
            rows={deliveries}
            rowKey={({ id }) => id}
            empty={null}
            columns={{
              Alerts: ({ summary }) => summary,
              Destination: ({ name }) => name,
              Delivered: ({ at }) => <Ago time={at} />,
            }}
          />
        </Card>
      )}
      {editing && (
        <DestinationForm
          old={editing === 'new' ? undefined : editing}
          taken={items.map(({ name }) => name)}
          onClose={() => close(setEditing)}
        />
      )}
      {removing && (
        <FormDialog
          title={`Remove destination ${removing}`}
          submit="Remove destination"
          action={() => call('DELETE notification-destinations/{name}', { params: { name: removing } })}
          onClose={() => close(setRemoving)}
        >
          Its secrets and its undelivered notifications are deleted. Open problems get no resolution.
        </FormDialog>
      )}
    </>
  );
}
