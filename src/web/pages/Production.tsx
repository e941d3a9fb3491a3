import type { ReactNode } from 'react';
import type { ProductionCheck } from '../../api/production.ts';
import { MINUTE } from '../../base/units.ts';
import { useGet } from '../api/client.ts';
import { Card, Copyable, Loaded, PageHeader, Pill, SmallButton, Table } from '../ui/parts.tsx';

const RESULTS = {
  passed: <Pill tone="good">Passed</Pill>,
  failed: <Pill tone="bad">Failed</Pill>,
  warning: <Pill tone="warn">Warning</Pill>,
};

const details = ({ requirement, findings, omitted }: ProductionCheck): ReactNode => (
  <div className="stack">
    <div>{requirement}</div>
    {findings.map(({ message, fix, command }) => (
      <div key={message + fix}>
        <strong>{message}</strong>
        <div className="muted small">Fix: {fix}</div>
        {command !== undefined && <Copyable text={command} />}
      </div>
    ))}
    {omitted > 0 && <div>And {omitted} more. Fix these, and check again.</div>}
  </div>
);

export function Production(): ReactNode {
  const report = useGet('GET production-checks', {}, MINUTE);
  return (
    <>
      <PageHeader
        title="Production checklist"
        badge={report.data && RESULTS[report.data.passed ? 'passed' : 'failed']}
        actions={
          <SmallButton loading={report.isFetching} onClick={() => void report.refetch()}>
            Check again
          </SmallButton>
        }
      >
        The checks of <code>belay doctor --production</code>.
      </PageHeader>
      <Loaded query={report}>
        {({ checks, unchecked }) => (
          <>
            <Card title="Checks">
              <Table
                rows={checks}
                rowKey={({ id }) => id}
                pageSize={checks.length}
                empty={null}
                columns={{
                  Check: ({ id }) => id,
                  Result: ({ result }) => RESULTS[result],
                  Requirement: details,
                }}
              />
            </Card>
            <Card title="Belay cannot check these">
              <ul>
                {unchecked.map((text) => (
                  <li key={text}>{text}</li>
                ))}
              </ul>
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
