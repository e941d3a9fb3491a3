/** Discovers an external replica set, and leads to the plan that watches it or takes it over. */
import { Button, FileInput, PasswordInput, Radio, SimpleGrid, TextInput } from '@mantine/core';
import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { useSearch } from 'wouter';
import type { DiscoveryReport } from '../../api/external.ts';
import { formatBytes, formatCount, KIB } from '../../base/units.ts';
import { editable } from '../../model/schema/editable.ts';
import { at, call, hasStatus } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import type { MongoDB } from '../api/types.ts';
import { Change } from '../change/Change.tsx';
import { Card, Empty, Failure, Notice, PageHeader, Pill, Table } from '../ui/parts.tsx';

const MAX_FILE = 256 * KIB;
const FILES = {
  keyfile: ['Keyfile', 'A copy of the file that security.keyFile names'],
  certificatePem: ['Certificate for the new members', 'With TLS: key and certificate from the same CA'],
  caPem: ['CA certificate', 'If the members use TLS with your own CA'],
  clientPem: ['Client certificate', 'If the members require one: key and certificate'],
} as const;
type FileField = keyof typeof FILES;
const FOR_WATCHING: readonly FileField[] = ['caPem', 'clientPem'];

interface Input {
  readonly name: string;
  readonly namespace: string;
  readonly watch: boolean;
  readonly connectionString: string;
  readonly files: Readonly<Partial<Record<FileField, File | null>>>;
}

interface Result {
  readonly report: DiscoveryReport;
  /** The watched database that the document replaces. */
  readonly live: MongoDB | undefined;
}

const fieldsFor = (watch: boolean): readonly FileField[] =>
  watch ? FOR_WATCHING : (Object.keys(FILES) as FileField[]);

async function discover({ namespace, files, ...input }: Input): Promise<Result> {
  const body: typeof input & Partial<Record<FileField, string>> = { ...input };
  for (const field of fieldsFor(input.watch)) {
    const file = files[field];
    if (file && file.size > MAX_FILE) throw new Error(`${file.name} is larger than ${formatBytes(MAX_FILE)}`);
    if (file) body[field] = await file.text();
  }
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
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput
              label="Name in Belay"
              required
              value={input.name}
              onChange={(e) => set({ name: e.target.value })}
            />
            <TextInput
              label="Namespace"
              required
              value={input.namespace}
              onChange={(e) => set({ namespace: e.target.value })}
            />
          </SimpleGrid>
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
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            {fieldsFor(input.watch).map((field) => (
              <FileInput
                key={field}
                name={field}
                label={FILES[field][0]}
                description={FILES[field][1]}
                placeholder={<span className="muted">Choose a file</span>}
                clearable
                clearButtonProps={{ 'aria-label': `Remove ${FILES[field][0]}` }}
                value={input.files[field] ?? null}
                onChange={(file) => set({ files: { ...input.files, [field]: file } })}
              />
            ))}
          </SimpleGrid>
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
  const blockers = findings.filter(({ level }) => level === 'blocker').length;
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
        {blockers > 0 && (
          <Notice tone="bad" title={`Fix ${formatCount(blockers, 'blocker')}, then discover again`}>
            Nothing was changed.
          </Notice>
        )}
        <Table
          rows={findings}
          rowKey={({ code, message }) => code + message}
          empty={null}
          columns={{
            Level: ({ level }) => <Pill tone={level === 'blocker' ? 'bad' : 'warn'}>{level}</Pill>,
            Finding: ({ message }) => message,
            Fix: ({ fix }) => fix,
          }}
        />
      </Card>
      {blockers === 0 &&
        document &&
        (live ? (
          <Change initial={editable(live)} live={live} proposal={document} />
        ) : (
          <Change initial={document} />
        ))}
    </>
  );
}
