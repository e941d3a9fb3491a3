/** Discovers an external replica set, and leads to the plan that watches it or takes it over. */
import { Button, PasswordInput, Radio, SimpleGrid } from '@mantine/core';
import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { useSearch } from 'wouter';
import type { DiscoveryReport } from '../../api/external.ts';
import { formatBytes } from '../../base/units.ts';
import { editable } from '../../model/schema/editable.ts';
import { at, call, hasStatus } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { MongoDB } from '../api/types.ts';
import { Change } from '../change/Change.tsx';
import { Card, Empty, Failure, PageHeader, Pill, Table } from '../ui/parts.tsx';
import {
  type FileField,
  FileInputs,
  type Files,
  Findings,
  NameInputs,
  readFiles,
  TLS_FILES,
} from './discovery.tsx';

interface Input {
  readonly name: string;
  readonly namespace: string;
  readonly watch: boolean;
  readonly connectionString: string;
  readonly files: Files;
}

interface Result {
  readonly report: DiscoveryReport;
  /** The watched database that the document replaces. */
  readonly live: MongoDB | undefined;
}

const fieldsFor = (watch: boolean): readonly FileField[] =>
  watch ? TLS_FILES : ['keyfile', 'certificatePem', ...TLS_FILES];

async function discover({ namespace, files, ...input }: Input): Promise<Result> {
  const body = { ...input, ...(await readFiles(files, fieldsFor(input.watch))) };
  const report = await call('POST namespaces/{ns}/discoveries', { params: { ns: namespace }, body });
  const live = await call('GET namespaces/{ns}/mongodb/{name}', at({ namespace, name: input.name })).catch(
    (error) => {
      if (!hasStatus(error, 404)) throw error;
      return undefined;
    },
  );
  return { report, live };
}

export function Adopt(): ReactNode {
  const query = new URLSearchParams(useSearch());
  const [input, setInput] = useState<Input>({
    name: query.get('name') ?? '',
    namespace: query.get('namespace') ?? 'default',
    watch: false,
    connectionString: '',
    files: {},
  });
  const { mutate, reset, data, error, isPending } = useMutation({ mutationFn: discover });
  // A report and its plan belong to the input that they were made for.
  const set = (change: Partial<Input>): void => {
    setInput({ ...input, ...change });
    reset();
  };
  if (!useCan('operator')) return <Empty title="Adopting needs the operator role in all namespaces" />;
  return (
    <>
      <PageHeader title="Adopt a replica set">
        Discovery only reads. The replica set changes when you apply the plan.
      </PageHeader>
      <Card title="Connection">
        <form
          className="stack"
          onSubmit={(event) => {
            event.preventDefault();
            mutate(input);
          }}
        >
          <Radio.Group
            label="Goal"
            value={String(input.watch)}
            onChange={(v) => set({ watch: v === 'true' })}
          >
            <SimpleGrid cols={{ base: 1, sm: 2 }} mt={4}>
              <Radio
                value="false"
                label="Take it over"
                description="Belay's members replace the old ones, one at a time"
              />
              <Radio
                value="true"
                label="Only watch it"
                description="Status, metrics and host locks; nothing is written"
              />
            </SimpleGrid>
          </Radio.Group>
          <NameInputs value={input} onChange={set} />
          <PasswordInput
            label="Connection string"
            description={
              input.watch
                ? 'With a user that has the role clusterMonitor: mongodb://USER:PASSWORD@db1:27017/'
                : 'The hosts that your applications use, such as mongodb://db1:27017,db2:27017/. The keyfile is the login.'
            }
            required
            autoComplete="off"
            value={input.connectionString}
            onChange={(e) => set({ connectionString: e.target.value })}
          />
          <FileInputs
            fields={fieldsFor(input.watch)}
            files={input.files}
            onChange={(files) => set({ files })}
          />
          <Failure error={error} title="Discovery failed" />
          <div>
            <Button type="submit" loading={isPending} variant={data ? 'default' : 'filled'}>
              Discover
            </Button>
          </div>
        </form>
      </Card>
      {data && <Report {...data} />}
    </>
  );
}

function Report({ report: { replicaSet, findings, document }, live }: Result): ReactNode {
  const isBlocked = findings.some(({ level }) => level === 'blocker');
  return (
    <>
      <Card
        title={replicaSet ? `Replica set ${replicaSet.name}` : 'No replica set was found'}
        actions={
          replicaSet && (
            <>
              <Pill>FCV {replicaSet.featureCompatibilityVersion}</Pill>
              <Pill>TLS {replicaSet.tlsMode}</Pill>
              <Pill>{formatBytes(replicaSet.dataBytes)} of data</Pill>
            </>
          )
        }
      >
        <Table
          rows={replicaSet?.members ?? []}
          rowKey={({ host }) => host}
          empty={null}
          columns={{
            Member: ({ host }) => host,
            State: ({ state }) => state,
            Votes: ({ votes }) => votes,
            Version: ({ version = '–' }) => version,
          }}
        />
        <Findings findings={findings} verb="discover" />
      </Card>
      {!isBlocked &&
        document &&
        (live ? (
          <Change initial={editable(live)} live={live} proposal={document} />
        ) : (
          <Change initial={document} />
        ))}
    </>
  );
}
