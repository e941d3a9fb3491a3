import { Button, NativeSelect, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { formatCount } from '../../base/units.ts';
import type { Destination, TestResult } from '../../protocol/notifications.ts';
import { request, useAction, useGet } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { List } from '../api/types.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { NamespacesInput, namespacesOf } from '../ui/NamespacesInput.tsx';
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

const PATH = '/notification-destinations';
const pathOf = (name: string): string => `${PATH}/${encodeURIComponent(name)}`;

export function Notifications(): ReactNode {
  return (
    <>
      <PageHeader title="Notifications">
        Belay posts failures, with their remedies, to these webhooks, and posts again when they resolve.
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
        <Pill tone="bad">No URL</Pill>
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
  return delivered.length > 0 ? <Pill tone="good">Delivered</Pill> : <Pill>No alerts yet</Pill>;
}

function Destinations(): ReactNode {
  const destinations = useGet<List<Destination>>(PATH);
  const items = destinations.data?.items ?? [];
  const [editing, setEditing] = useState<Destination | 'new'>();
  const [removing, setRemoving] = useState<string>();
  const test = useAction((name: string) => request<TestResult>('POST', `${pathOf(name)}/test`));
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
            {!test.data.delivered && test.data.message}
          </Notice>
        )}
        <Loaded query={destinations}>
          {() => (
            <Table
              rows={items}
              rowKey={({ name }) => name}
              empty={<Empty title="No destinations yet">Failures are shown only here in the console.</Empty>}
              columns={{
                Name: ({ name, format, domain, declared }) => (
                  <>
                    <strong>{name}</strong>
                    <div className="muted small">
                      {[format, domain, declared && 'declared in the configuration']
                        .filter(Boolean)
                        .join(', ')}
                    </div>
                  </>
                ),
                Namespaces: ({ namespaces }) => namespaces?.join(', ') ?? 'All',
                'Open problems': ({ status }) => status.firing,
                Delivery: (destination) => <Delivery {...destination} />,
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
          onClose={() => setEditing(undefined)}
        />
      )}
      {removing && (
        <FormDialog
          title={`Remove destination ${removing}`}
          submit="Remove destination"
          action={() => request('DELETE', pathOf(removing))}
          onClose={() => setRemoving(undefined)}
        >
          Its URL and its undelivered notifications are deleted.
        </FormDialog>
      )}
    </>
  );
}

function DestinationForm({
  old,
  taken,
  onClose,
}: {
  old?: Destination;
  taken: readonly string[];
  onClose: () => void;
}): ReactNode {
  const save = async ({
    name = '',
    url = '',
    format,
    namespaces,
  }: Readonly<Record<string, string>>): Promise<void> => {
    if (old === undefined && taken.includes(name))
      throw new Error(`${name} exists already. Choose another name, or replace it.`);
    await request('PUT', pathOf(name), {
      url: url.trim(),
      format: format || undefined,
      namespaces: namespacesOf(namespaces),
    });
  };
  return (
    <FormDialog
      title={old ? `Replace destination ${old.name}` : 'Add destination'}
      submit="Save destination"
      action={save}
      onClose={onClose}
    >
      <div className="fields">
        <TextInput
          name="name"
          label="Name"
          required
          readOnly={old !== undefined}
          defaultValue={old?.name}
          data-autofocus
        />
        <NativeSelect
          name="format"
          label="Format"
          defaultValue={old?.format}
          data={[
            { value: '', label: 'Detect from the URL' },
            { value: 'slack', label: 'Slack-compatible' },
            { value: 'generic', label: 'Generic JSON' },
          ]}
        />
      </div>
      <TextInput
        name="url"
        label="Webhook URL"
        description="It is stored encrypted and never shown again."
        autoComplete="off"
        required
      />
      <NamespacesInput initial={old?.namespaces} />
    </FormDialog>
  );
}
