import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { formatBytes, formatDuration } from '../../base/units.ts';
import { restoreText } from '../../model/display/predictionText.ts';
import { problemOverview } from '../../model/display/problems.ts';
import { protectionOf } from '../../model/display/protection.ts';
import { isHostNote, isProblem, summarize } from '../../model/display/summary.ts';
import type { Condition } from '../../model/index.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { Adoption } from '../adopt/Adoption.tsx';
import { useGet } from '../api/client.ts';
import { ProtectionBadge } from '../backups/Protection.tsx';
import { DatabaseIncidents } from '../incidents/DatabaseIncidents.tsx';
import { Migration } from '../migrate/Migration.tsx';
import { databaseUrl, labelTone, type Tone, words } from '../ui/format.ts';
import { Ago, Card, Empty, Notice, Pill, Stat, Table } from '../ui/parts.tsx';
import { Problems } from './Problems.tsx';
import { NextSteps } from './Remedies.tsx';
import type { DatabaseProps } from './rights.ts';
import { Sites } from './Sites.tsx';
import { Topology } from './Topology.tsx';

function toneOf(condition: Condition): Tone {
  if (isProblem(condition)) return condition.type === 'Blocked' ? 'blocked' : 'bad';
  if (condition.status === 'True') return condition.type === 'Progressing' ? 'info' : 'good';
  return condition.type === 'Ready' ? 'warn' : 'neutral';
}

function BackupProtection({ database }: DatabaseProps): ReactNode {
  const protection = protectionOf(database.status);
  const [prediction] = database.status?.backup?.predictions ?? [];
  return (
    <Card
      title="Protection"
      actions={<Link href={databaseUrl(database.metadata, 'backups')}>See the backups</Link>}
    >
      <ProtectionBadge {...protection} />
      <div className="muted small">{protection.message}</div>
      {prediction && (
        <div className="small">A restore to now takes {restoreText(prediction, Date.now())}.</div>
      )}
    </Card>
  );
}

function Usage({ database: { metadata } }: DatabaseProps): ReactNode {
  const query = { databases: `${metadata.namespace}/${metadata.name}` };
  const { data, isError } = useGet('GET fleet-usage', { query }, 15_000);
  const { dataBytes, operationsPerSecond, connections, majorityWriteMillis } =
    (!isError && data?.items[0]) || {};
  const count = (value: number | null = null): string =>
    value === null ? '–' : Math.round(value).toLocaleString('en');
  return (
    <div className="stats">
      <Stat label="Majority write">
        {majorityWriteMillis == null ? '–' : formatDuration(majorityWriteMillis)}
      </Stat>
      <Stat label="Size">{dataBytes == null ? '–' : formatBytes(dataBytes)}</Stat>
      <Stat label="Operations per second">{count(operationsPerSecond)}</Stat>
      <Stat label="Connections">{count(connections)}</Stat>
    </div>
  );
}

export function Overview({ database }: DatabaseProps): ReactNode {
  const { conditions = [] } = database.status ?? {};
  const { label, message } = summarize(database);
  const { steps, faults, warnings } = problemOverview(database);
  return (
    <>
      {label !== 'Ready' && (
        <div className="headline">
          <Notice
            tone={labelTone(label)}
            title={label}
            actions={<Link href={databaseUrl(database.metadata, 'activity')}>See what Belay is doing</Link>}
          >
            {message}
          </Notice>
        </div>
      )}
      <NextSteps database={database} steps={steps} />
      <Problems title="Problems" database={database} problems={faults} />
      <Adoption database={database} />
      <Migration database={database} />
      <Usage database={database} />
      <Topology database={database} />
      {!isWatched(database) && <Sites database={database} />}
      {!isWatched(database) && <BackupProtection database={database} />}
      <Problems
        title="Warnings"
        database={database}
        problems={warnings.filter((warning) => !isHostNote(warning))}
      />
      <Problems title="Notes on the hosts" database={database} problems={warnings.filter(isHostNote)} />
      <DatabaseIncidents of={database.metadata} recent />
      <details className="card">
        <summary>Conditions, as scripts and Kubernetes read them</summary>
        <Table
          rows={conditions}
          rowKey={({ type }) => type}
          empty={<Empty title="Not reconciled yet" />}
          columns={{
            Condition: ({ type }) => <span className="nowrap">{words(type)}</span>,
            Status: (condition) => <Pill tone={toneOf(condition)}>{condition.status}</Pill>,
            Reason: ({ reason }) => <code>{reason}</code>,
            Details: (condition) => condition.message,
            Since: ({ lastTransitionTime }) => <Ago time={lastTransitionTime} />,
          }}
        />
      </details>
    </>
  );
}
