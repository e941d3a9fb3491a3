import { Checkbox, NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { belay } from '../../base/commandLine.ts';
import { formatCount, formatDuration, formatLimit, HOUR, SECOND } from '../../base/units.ts';
import {
  DEFAULT_UNUSED_SECONDS,
  type MemberOp,
  type MissingMember,
  type SlowQuery,
} from '../../protocol/queries.ts';
import {
  estimateText,
  planHistory,
  planText,
  progressText,
  stateOf,
  suggestedChanges,
} from '../../protocol/queryText.ts';
import { at, call, useGet } from '../api/client.ts';
import { Verify } from '../rehearsals/RehearsalForm.tsx';
import { FormDialog } from '../ui/FormDialog.tsx';
import { capitalize, utc } from '../ui/format.ts';
import { Ago, Card, Copyable, Empty, Loaded, Notice, Pill, SmallButton, Table } from '../ui/parts.tsx';
import { type DatabaseProps, useRights } from './rights.ts';
import { Shape } from './Shape.tsx';
import './queries.css';

const PERIODS = [
  { value: '1', label: 'Last hour' },
  { value: '6', label: 'Last 6 hours' },
  { value: '24', label: 'Last 24 hours' },
];
const UNUSED_PERIODS = [1, 7, 35, 100].map((days) => ({
  value: String(days * 86_400),
  label: `Unused for ${formatCount(days, 'day')}`,
}));
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 }).format;

export function Queries({ database }: DatabaseProps): ReactNode {
  const { operate } = useRights(database);
  return (
    <>
      {operate && <CurrentOps database={database} />}
      <SlowQueries database={database} />
      <UnusedIndexes database={database} />
    </>
  );
}

/** The chosen period, and the control that chooses it. */
function usePeriod(label: string, periods: typeof PERIODS, initial: string): [string, ReactNode] {
  const [value, setValue] = useState(initial);
  const select = (
    <NativeSelect
      size="xs"
      aria-label={label}
      data={periods}
      value={value}
      onChange={(event) => setValue(event.target.value)}
    />
  );
  return [value, select];
}

const Missing = ({ members }: { members: readonly MissingMember[] }): ReactNode =>
  members.length > 0 && (
    <Notice tone="warn" title="Some members are not fully counted">
      {members.map(({ member, reason }) => (
        <div key={member}>
          {member}: {reason}
        </div>
      ))}
    </Notice>
  );

/** One bar for each hour's total time. */
function Trend({ of: { trend }, since }: { of: SlowQuery; since: string }): ReactNode {
  if (trend === undefined) return '–';
  const highest = Math.max(1, ...trend.map(({ totalMillis }) => totalMillis));
  return (
    <div
      className="trend"
      role="img"
      aria-label={`Executions by hour: ${trend.map(({ count }) => count).join(', ')}`}
    >
      {trend.map(({ count, totalMillis }, hour) => {
        const start = new Date(Date.parse(since) + hour * HOUR).toISOString();
        return (
          <span
            key={start}
            title={`${utc(start).slice(0, 16)} UTC: ${formatCount(count, 'execution')}, ${formatDuration(totalMillis)}`}
            data-empty={count === 0 || undefined}
            style={{ height: `${(100 * totalMillis) / highest}%` }}
          />
        );
      })}
    </div>
  );
}

function SlowQueries({ database }: DatabaseProps): ReactNode {
  const { metadata, spec } = database;
  const [hours, select] = usePeriod('Period', PERIODS, '24');
  const [all, setAll] = useState(false);
  const query = useGet(
    'GET namespaces/{ns}/mongodb/{name}/slow-queries',
    { ...at(metadata), query: { limit: 100, hours, all } },
    15_000,
  );
  return (
    <Card
      title="Slow queries"
      actions={
        <>
          <Checkbox
            label="Show other commands"
            checked={all}
            onChange={(event) => setAll(event.target.checked)}
          />
          {select}
        </>
      }
    >
      <Loaded query={query}>
        {({ since, queries, shapes, otherShapes, dropped, missing }) => (
          <>
            <Missing members={missing} />
            <Table
              rows={queries}
              rowKey={({ id }) => id}
              pageSize={10}
              empty={
                <Empty title="No slow queries">
                  An operation is slow above <code>operationProfiling.slowOpThresholdMs</code>, by default 100
                  ms.
                </Empty>
              }
              columns={{
                Query: (row) => (
                  <div className="query">
                    <Shape of={row} />
                    {row.apps.length > 0 && (
                      <div className="muted small shape">From {row.apps.join(', ')}</div>
                    )}
                    {planHistory(row).map((line) => (
                      <div key={line} className="muted small shape">
                        {capitalize(line)}
                      </div>
                    ))}
                    {row.suggestions.map((command) => (
                      <Copyable key={command} text={command} />
                    ))}
                    {row.estimate && <div className="muted small">{estimateText(row.estimate)}.</div>}
                    <Verify database={database} indexes={suggestedChanges(row)} />
                    {row.note && <div className="muted small">No suggestion: {row.note}.</div>}
                  </div>
                ),
                Count: ({ count }) => whole(count),
                Total: ({ totalMillis }) => <time>{formatDuration(totalMillis)}</time>,
                Trend: (row) => <Trend of={row} since={since} />,
                p95: ({ p95Millis }) => <time>{formatDuration(p95Millis)}</time>,
                'Examined per result': ({ examinedPerResult }) => whole(examinedPerResult),
                Plan: (row) => <span className="small">{planText(row)}</span>,
                'Last seen': ({ lastSeen }) => <Ago time={lastSeen} />,
              }}
            />
            <div className="muted small">
              Since {utc(since).slice(0, 16)} UTC, by total time.
              {shapes > queries.length && ` ${formatCount(shapes - queries.length, 'more shape')} not shown.`}
              {otherShapes > 0 && ` Not shown: ${formatCount(otherShapes, 'shape')} of other commands.`}
              {dropped > 0 && ` Not counted: ${formatCount(dropped, 'execution')} of minor shapes.`}
              {queries.some(({ suggestions }) => suggestions.length > 0) && (
                <>
                  {' '}
                  Run the suggested commands in mongosh, which an admin opens with{' '}
                  <code>
                    {belay(metadata.namespace, 'connect', metadata.name, '--user', 'databaseAdmin')}
                  </code>
                  {spec.platform === 'kubernetes' && " in the control plane's pod"}.
                </>
              )}
            </div>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function UnusedIndexes({ database }: DatabaseProps): ReactNode {
  const [period, select] = usePeriod('Time without use', UNUSED_PERIODS, String(DEFAULT_UNUSED_SECONDS));
  const query = useGet(
    'GET namespaces/{ns}/mongodb/{name}/unused-indexes',
    { ...at(database.metadata), query: { periodSeconds: period } },
    120_000,
  );
  return (
    <Card title="Unused indexes" actions={select}>
      <Loaded query={query}>
        {({ indexes, missing, periodSeconds }) => (
          <>
            <Missing members={missing} />
            <Table
              rows={indexes}
              rowKey={({ namespace, name }) => `${namespace} ${name}`}
              pageSize={10}
              empty={missing.length === 0 && <Empty title="No unused indexes" />}
              columns={{
                Index: ({ namespace, name, key, warning, command }) => (
                  <div className="query">
                    <Shape of={{ operation: name, namespace, shape: key }} />
                    {warning && <strong className="small">Warning: {warning}.</strong>}
                    {command && <Copyable text={command} />}
                    {command && (
                      <Verify
                        database={database}
                        indexes={[{ action: 'Hide', collection: namespace, name }]}
                      />
                    )}
                  </div>
                ),
                Usage: ({ usage, hidden }) => (
                  <Pill tone={usage === 'unknown' ? 'warn' : 'neutral'}>
                    {capitalize(usage)}
                    {hidden && ', hidden'}
                  </Pill>
                ),
                'Counted since': ({ since }) => <Ago time={since} />,
              }}
            />
            {indexes.length > 0 && (
              <div className="muted small">
                Usage is unknown until all members have been observed for{' '}
                {formatLimit(periodSeconds * SECOND)} without interruption. Hide an index for a while before
                you drop it. A query that names it in a hint then fails.
              </div>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function CurrentOps({ database }: DatabaseProps): ReactNode {
  const [all, setAll] = useState(false);
  const [chosen, setChosen] = useState<MemberOp>();
  const { params } = at(database.metadata);
  const query = useGet('GET namespaces/{ns}/mongodb/{name}/current-ops', { params, query: { all } }, 3000);
  return (
    <Card
      title="Current operations"
      actions={
        <Checkbox label="Show internal" checked={all} onChange={(event) => setAll(event.target.checked)} />
      }
    >
      <Loaded query={query}>
        {({ operations, missing }) => (
          <>
            <Missing members={missing} />
            <Table
              rows={operations}
              rowKey={({ id }) => id}
              pageSize={5}
              empty={
                <div className="muted">
                  No operations of applications are running
                  {missing.length > 0 && ' on the members that answered'}.
                </div>
              }
              columns={{
                Operation: (op) => (
                  <>
                    <Shape of={op} />
                    <div className="muted small">{progressText(op)}</div>
                  </>
                ),
                Member: ({ member }) => <span className="member-name">{member}</span>,
                Time: ({ runningMillis }) => <time>{formatDuration(runningMillis)}</time>,
                State: (op) => (
                  <Pill tone={op.waitingForLock || op.transaction?.idle ? 'warn' : 'neutral'}>
                    {capitalize(stateOf(op))}
                  </Pill>
                ),
                Client: ({ user, appName, client }) => (
                  <div className="shape">
                    {user}
                    <div className="muted small">{[appName, client].filter(Boolean).join(' · ')}</div>
                  </div>
                ),
                Actions: (op) =>
                  !op.internal && (
                    <SmallButton disabled={op.killPending} onClick={() => setChosen(op)}>
                      Kill
                    </SmallButton>
                  ),
              }}
            />
          </>
        )}
      </Loaded>
      {chosen && (
        <FormDialog
          title={`Kill this ${chosen.transaction?.idle ? 'transaction' : 'operation'} on ${chosen.member}?`}
          submit="Kill operation"
          action={() =>
            call('POST namespaces/{ns}/mongodb/{name}/current-ops/{id}/kill', {
              params: { ...params, id: chosen.id },
            })
          }
          onClose={() => setChosen(undefined)}
        >
          <Shape of={chosen} />
          <div>
            {chosen.transaction
              ? 'The transaction is aborted, and its changes are undone. Its client gets an error.'
              : 'Its client gets an error. Documents that it has already changed stay changed.'}
          </div>
        </FormDialog>
      )}
    </Card>
  );
}
