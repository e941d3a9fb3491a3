import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { fleetRow, isProblem } from '../../model/fleet.ts';
import type { Condition, MemberStatus } from '../../model/index.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { Adoption } from '../adopt/Adoption.tsx';
import { databaseUrl, HEALTH_TONES, type Tone, words } from '../ui/format.ts';
import { Ago, Card, Copyable, Empty, Notice, Pill, Table } from '../ui/parts.tsx';
import { Charts } from './Charts.tsx';
import type { DatabaseProps } from './rights.ts';
import { Topology } from './Topology.tsx';

function toneOf(condition: Condition): Tone {
  if (isProblem(condition)) return 'bad';
  if (condition.status === 'True') return condition.type === 'Progressing' ? 'info' : 'good';
  return condition.type === 'Ready' ? 'warn' : 'neutral';
}

/** The messages of the other conditions include their fix. */
function adviceFor({ name, hostName, health, state }: MemberStatus): string {
  if (health === 'unknown') return `${name} is not reporting. Check ${hostName} and its agent.`;
  return state === 'DOWN'
    ? `${name} is down, and its agent restarts it automatically. If it stays down, read its log.`
    : `${name} is unhealthy. If this persists, read its log.`;
}

export function Overview({ database }: DatabaseProps): ReactNode {
  const { conditions = [], warnings = [], members = [], remedies = [] } = database.status ?? {};
  const { health, phase, message } = fleetRow(database);
  const failing = members.filter(
    (member) =>
      member.stage === 'active' && member.health !== 'healthy' && !member.maintenance && !member.external,
  );
  const blocked = conditions.find((condition) => condition.type === 'Blocked' && isProblem(condition));
  return (
    <>
      {health !== 'healthy' && (
        <Notice
          tone={HEALTH_TONES[health]}
          title={health === 'warning' ? 'Needs attention' : phase}
          actions={<Link href={databaseUrl(database.metadata, 'activity')}>See what Belay is doing</Link>}
        >
          {message}
          {blocked && !blocked.message.includes(message) && <div>{blocked.message}</div>}
          {health === 'unhealthy' &&
            failing.map((member) => <div key={member.name}>{adviceFor(member)}</div>)}
        </Notice>
      )}
      {remedies.length > 0 && (
        <Card title="What to do">
          <Table
            rows={remedies}
            rowKey={({ description, command }) => `${description} ${command}`}
            empty={null}
            columns={{
              Remedy: ({ description }) => description,
              Risk: ({ losesData }) => losesData && <Pill tone="bad">Can lose data</Pill>,
              Command: ({ command }) => command && <Copyable text={command} />,
            }}
          />
        </Card>
      )}
      <Adoption database={database} />
      <Topology database={database} />
      {!isWatched(database) && <Charts database={database} />}
      <Card title="Conditions">
        {warnings.length > 0 && (
          <Notice tone="warn" title="Warnings">
            {warnings.map((text) => (
              <div key={text}>{text}</div>
            ))}
          </Notice>
        )}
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
      </Card>
    </>
  );
}
