import type { ReactNode } from 'react';
import { Link } from 'wouter';
import {
  isProblem,
  isShown,
  isSummarized,
  needsAttention,
  nextSteps,
  summarize,
} from '../../model/display/summary.ts';
import type { Condition } from '../../model/index.ts';
import { Adoption } from '../adopt/Adoption.tsx';
import { DatabaseIncidents } from '../incidents/DatabaseIncidents.tsx';
import { databaseUrl, labelTone, type Tone, words } from '../ui/format.ts';
import { Ago, Card, Empty, Notice, Pill, Table } from '../ui/parts.tsx';
import type { DatabaseProps } from './rights.ts';
import { Findings, NextSteps } from './Status.tsx';
import { Topology } from './Topology.tsx';

const SEE_ABOVE = <span className="muted">see above</span>;

function toneOf(condition: Condition): Tone {
  if (isProblem(condition)) return condition.type === 'Blocked' ? 'blocked' : 'bad';
  if (condition.status === 'True') return condition.type === 'Progressing' ? 'info' : 'good';
  return condition.type === 'Ready' ? 'warn' : 'neutral';
}

export function Overview({ database }: DatabaseProps): ReactNode {
  const { conditions = [], problems = [] } = database.status ?? {};
  const summary = summarize(database);
  const { label, message, details, warnings } = summary;
  const urgent = needsAttention(label);
  const warningList = <Findings title="Warnings" tone="warn" texts={warnings} />;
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
      {!urgent && warningList}
      <NextSteps steps={nextSteps(database)} />
      <Findings title="Details" tone={labelTone(label)} texts={details} />
      {problems.length > 0 && (
        <Card title="Problems">
          <Table
            rows={problems}
            rowKey={({ code, subject, message }) => `${code} ${subject} ${message}`}
            empty={null}
            columns={{
              Code: ({ code }) => <code>{code}</code>,
              Details: (problem) => (isShown(summary, problem) ? SEE_ABOVE : problem.message),
              Since: ({ since }) => <Ago time={since} />,
            }}
          />
        </Card>
      )}
      <Adoption database={database} />
      <Topology database={database} />
      {urgent && warningList}
      <DatabaseIncidents of={database.metadata} recent />
      <Card title="Conditions">
        <Table
          rows={conditions}
          rowKey={({ type }) => type}
          empty={<Empty title="Not reconciled yet" />}
          columns={{
            Condition: ({ type }) => <span className="nowrap">{words(type)}</span>,
            Status: (condition) => <Pill tone={toneOf(condition)}>{condition.status}</Pill>,
            Reason: ({ reason }) => <code>{reason}</code>,
            Details: (condition) =>
              isSummarized({ problems }, summary, condition) ? SEE_ABOVE : condition.message,
            Since: ({ lastTransitionTime }) => <Ago time={lastTransitionTime} />,
          }}
        />
      </Card>
    </>
  );
}
