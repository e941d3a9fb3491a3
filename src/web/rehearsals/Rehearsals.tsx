import { type ReactNode, useState } from 'react';
import { formatCount } from '../../base/units.ts';
import {
  changeText,
  findingText,
  measurementText,
  outcomeOf,
  rehearsalFacts,
  UNCOMPARED_TEXT,
} from '../../model/display/rehearsalText.ts';
import { isRehearsalOpen } from '../../model/kinds/rehearsal.ts';
import type { RehearsalReport } from '../../model/kinds/rehearsalReport.ts';
import { useAction } from '../api/action.ts';
import { at, call, deleteObject, useRelated } from '../api/client.ts';
import type { Rehearsal } from '../api/types.ts';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { Shape } from '../database/Shape.tsx';
import { FormDialog } from '../ui/FormDialog.tsx';
import { capitalize, type Tone } from '../ui/format.ts';
import { Ago, byUid, Card, Empty, Failure, Loaded, Notice, Pill, SmallButton, Table } from '../ui/parts.tsx';
import { RehearsalForm } from './RehearsalForm.tsx';
import './rehearsals.css';

const TONES: Readonly<Record<string, Tone>> = {
  'No regressions': 'good',
  'No regressions, incomplete': 'warn',
  Regressions: 'warn',
  Failed: 'bad',
  Running: 'info',
};

export function Rehearsals({ database }: DatabaseProps): ReactNode {
  const { operate } = useRights(database);
  const [creating, setCreating] = useState(false);
  // The choice ends when a newer rehearsal appears.
  const [chosen, setChosen] = useState<{ uid: string; newest: string }>();
  const query = useRelated(database.metadata, 'Rehearsal');
  const [deleting, setDeleting] = useState<Rehearsal>();
  const cancel = useAction(({ metadata }: Rehearsal) =>
    call('POST namespaces/{ns}/rehearsals/{name}/cancel', at(metadata)),
  );
  if (database.spec.type === 'ShardedCluster')
    return (
      <div className="card">
        <Empty title="A sharded cluster cannot be rehearsed">
          One temporary server cannot route and merge queries as its routers do.
        </Empty>
      </div>
    );
  return (
    <Loaded query={query}>
      {({ items }) => {
        const newest = items[0] ? byUid(items[0]) : '';
        const shown =
          items.find((each) => chosen?.newest === newest && byUid(each) === chosen.uid) ?? items[0];
        return (
          <>
            <Card
              title="Rehearsals"
              actions={
                operate && <SmallButton onClick={() => setCreating(true)}>Rehearse a change</SmallButton>
              }
            >
              <Failure error={cancel.error} />
              {deleting && (
                <FormDialog
                  title={`Delete rehearsal ${deleting.metadata.name}`}
                  submit="Delete rehearsal"
                  action={() => deleteObject('rehearsals', deleting.metadata)}
                  onClose={() => setDeleting(undefined)}
                >
                  Its report is deleted permanently. The database does not change.
                </FormDialog>
              )}
              {creating && <RehearsalForm database={database} onClose={() => setCreating(false)} />}
              <Table
                rows={items}
                rowKey={byUid}
                pageSize={5}
                empty={
                  <Empty title="No rehearsals yet">
                    A rehearsal runs a sample of your queries on a copy from a snapshot, before and after an
                    upgrade or an index change.
                  </Empty>
                }
                columns={{
                  Change: ({ metadata, spec, status }) => (
                    <div className="shape">
                      {capitalize(changeText(spec, status))}
                      <div className="muted small">{metadata.name}</div>
                    </div>
                  ),
                  Result: ({ status }) => <Pill tone={TONES[outcomeOf(status)]}>{outcomeOf(status)}</Pill>,
                  Started: ({ status }) => <Ago time={status?.startedAt} />,
                  Actions: (row) => (
                    <div className="rehearsal-actions">
                      <SmallButton
                        disabled={row === shown}
                        onClick={() => setChosen({ uid: byUid(row), newest })}
                      >
                        Show
                      </SmallButton>
                      {operate && (
                        <SmallButton
                          onClick={() =>
                            isRehearsalOpen(row.status) ? cancel.mutate(row) : setDeleting(row)
                          }
                        >
                          {isRehearsalOpen(row.status) ? 'Cancel' : 'Delete'}
                        </SmallButton>
                      )}
                    </div>
                  ),
                }}
              />
            </Card>
            {shown && <Details key={byUid(shown)} rehearsal={shown} />}
          </>
        );
      }}
    </Loaded>
  );
}

function Details({ rehearsal }: { rehearsal: Rehearsal }): ReactNode {
  const { message, warnings = [], report } = rehearsal.status ?? {};
  const outcome = outcomeOf(rehearsal.status);
  return (
    <>
      <Card title={`Rehearsal ${rehearsal.metadata.name}`}>
        <Notice tone={TONES[outcome] ?? 'neutral'} title={outcome}>
          {message}
        </Notice>
        {warnings.length > 0 && (
          <Notice tone="warn" title="Limits of this result">
            {warnings.map((warning) => (
              <div key={warning}>{warning}</div>
            ))}
          </Notice>
        )}
        <dl className="rehearsal-facts">
          {rehearsalFacts(rehearsal).map(([label, value]) => (
            <div key={label}>
              <dt className="muted">{label}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </Card>
      {report && <Report report={report} />}
    </>
  );
}

const More = ({ count }: { count: number }): ReactNode =>
  count > 0 && <div className="muted small">{count} more are not shown.</div>;

const Report = ({ report }: { report: RehearsalReport }): ReactNode => (
  <>
    {report.effects !== undefined && report.effects.length > 0 && (
      <Card title="Effects on writes and data">
        {report.effects.map(({ message, regression }) => (
          <div key={message} className="shape">
            {regression && <Pill tone="warn">Regression</Pill>} {capitalize(message)}
          </div>
        ))}
      </Card>
    )}
    {report.findings.length > 0 && (
      <Card title="Differences">
        <Table
          rows={report.findings}
          rowKey={({ namespace, operation, shape, kind }) => [namespace, operation, shape, kind].join(' ')}
          pageSize={10}
          empty={null}
          columns={{
            Query: (row) => <Shape of={row} />,
            Difference: (row) => (
              <>
                {row.regression && <Pill tone="warn">Regression</Pill>} {capitalize(findingText(row))}
                <div className="muted small">
                  {row.affected} of {formatCount(row.samples, 'sample')}, {row.stages.join(' and ')}
                </div>
              </>
            ),
            Before: ({ before }) => <span className="small">{measurementText(before)}</span>,
            After: ({ after }) => <span className="small">{measurementText(after)}</span>,
          }}
        />
        <More count={report.omittedFindings} />
      </Card>
    )}
    {report.uncompared.length > 0 && (
      <Card title="Not fully compared">
        <Table
          rows={report.uncompared}
          rowKey={({ namespace, operation, shape, reason }) =>
            [namespace, operation, shape, reason].join(' ')
          }
          pageSize={5}
          empty={null}
          columns={{
            Query: (row) => <Shape of={row} />,
            Reason: ({ reason }) => capitalize(UNCOMPARED_TEXT[reason]),
            Samples: ({ samples }) => samples,
          }}
        />
        <More count={report.omittedUncompared} />
      </Card>
    )}
  </>
);
