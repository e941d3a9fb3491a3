/** The search for drops and bursts, whose results the recovery timeline marks. */

import { Button, Group, NativeSelect } from '@mantine/core';
import { skipToken, useQuery } from '@tanstack/react-query';
import { type ReactNode, useMemo, useState } from 'react';
import type { DestructiveWrites, WriteRow } from '../../api/oplogSearch.ts';
import { revertObstacle } from '../../api/revert.ts';
import { DAY, HOUR, type Millis, SECOND } from '../../base/units.ts';
import {
  cutText,
  describeRow,
  historyText,
  lostCountText,
  rowsOf,
  selectorsOf,
  targetText,
} from '../../model/display/destructiveWrites.ts';
import { MIN_BURST_WRITES } from '../../protocol/oplogSearch.ts';
import { useRequest } from '../api/action.ts';
import { at, call } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';
import { utc } from '../ui/format.ts';
import { Failure, Pill, SmallButton, Table } from '../ui/parts.tsx';
import { beforeRow, isRowOf } from './restoreChoice.ts';
import type { ChosenWrite, Moment, Period } from './restoreForm.ts';
import { TakeBack } from './TakeBack.tsx';

export interface Search {
  readonly period: Period | undefined;
  readonly report: DestructiveWrites | undefined;
  /** Oldest first. */
  readonly rows: readonly WriteRow[];
  readonly error: Error | null;
  readonly start: (period: Period) => void;
}

/** The most that the API allows, so that the check for earlier damage sees every row. */
const MAX_ROWS = 1_000;
const PERIODS: Readonly<Record<string, Millis>> = {
  'Last hour': HOUR,
  'Last 6 hours': 6 * HOUR,
  'Last day': DAY,
  'Whole timeline': Number.POSITIVE_INFINITY,
};

export const describeWrite = (row: WriteRow): string =>
  `${describeRow(row)} at ${utc(row.time)} UTC, position ${row.position}`;

/** A search keeps a host busy, so it starts only with a period that the user has asked for. */
export function useWriteSearch(
  { metadata }: MongoDB,
  period: Period | undefined,
  setPeriod: (period: Period) => void,
): Search {
  const [attempt, setAttempt] = useState(0);
  const { data: report, error } = useQuery({
    queryKey: ['destructive-writes', metadata.uid, period, attempt],
    queryFn: period
      ? () =>
          call('GET namespaces/{ns}/mongodb/{name}/destructive-writes', {
            ...at(metadata),
            query: { ...period, limit: MAX_ROWS },
          })
      : skipToken,
    refetchInterval: ({ state }) => !state.error && !state.data?.done && SECOND,
    refetchIntervalInBackground: true,
    staleTime: 'static',
  });
  const rows = useMemo(() => (report ? rowsOf<WriteRow>(report) : []), [report]);
  const start = (wanted: Period): void => {
    setPeriod(wanted);
    setAttempt(attempt + 1);
  };
  return { period, report, rows, error, start };
}

/** What the search may have missed. */
export const SearchNotes = ({ search: { report, rows } }: { search: Search }): ReactNode =>
  report?.done && (
    <div className="small">
      {report.warnings.map((warning) => (
        <div key={warning}>Warning: {warning}.</div>
      ))}
      {report.cut && <div>Not shown: {cutText(report.cut, rows)}. Search a shorter period.</div>}
      <div className="muted">
        A burst is at least {MIN_BURST_WRITES} deletes or updates of one collection in a second, and three
        times its usual number. Smaller mistakes are found only as part of a run across collections.
      </div>
    </div>
  );

const Target = ({ row }: { row: WriteRow }): ReactNode =>
  row.collections === undefined ? (
    row.namespace
  ) : (
    <>
      <details>
        <summary>{targetText(row)}</summary>
        {row.collections.map(({ namespace, count }) => `${namespace} (${count})`).join(', ')}
      </details>
      {!row.complete && <div className="muted small">Collections with fewer writes may be missing.</div>}
    </>
  );

interface Props {
  readonly database: MongoDB;
  readonly search: Search;
  /** The end of the saved oplog. */
  readonly end: Millis;
  readonly chosen: ChosenWrite | undefined;
  readonly choose: (moment: Moment) => void;
  /** Undefined while the whole database is restored. */
  readonly selection: readonly string[] | undefined;
  readonly addNames: (names: readonly string[]) => void;
}

export function WriteSearch({
  database,
  search,
  end,
  chosen,
  choose,
  selection,
  addNames,
}: Props): ReactNode {
  const { period, report, rows, error, start } = search;
  const [length, setLength] = useState('Last hour');
  const [reverted, setReverted] = useState<WriteRow>();
  // A request without an end has the newest writes uploaded, and answers with the period that then is saved.
  const begin = useRequest(async () => {
    const query = { since: Math.max(0, end - PERIODS[length]!), limit: MAX_ROWS };
    const saved = await call('GET namespaces/{ns}/mongodb/{name}/destructive-writes', {
      ...at(database.metadata),
      query,
    });
    start({ since: Date.parse(saved.since), until: Date.parse(saved.until) });
  });
  const isRunning = period !== undefined && error === null && !report?.done;
  const selected = new Set(selection);
  return (
    <>
      <Group gap="xs" align="end">
        <NativeSelect
          label="Search the oplog"
          value={length}
          data={Object.keys(PERIODS)}
          onChange={({ target }) => setLength(target.value)}
        />
        <Button variant="default" loading={begin.isPending} onClick={() => begin.mutate(undefined)}>
          Find drops and bursts
        </Button>
        <span className="muted small" aria-live="polite">
          {isRunning && `Reading the oplog: ${report?.percent ?? 0}%, ${rows.length} found so far`}
          {report?.done &&
            `Found ${rows.length} from ${utc(report.since)} to ${utc(report.until)} UTC${report.recurring ? `, and ${report.recurring} recurring` : ''}.`}
        </span>
      </Group>
      <Failure error={begin.error ?? error} title="The search failed" />
      <Table
        rows={rows.toReversed()}
        rowKey={describeWrite}
        empty={null}
        columns={{
          'Began (UTC)': ({ time }) => utc(time),
          Write: ({ kind, history }) => (
            <>
              {kind}
              {historyText(history) && <div className="muted small">{historyText(history)}</div>}
            </>
          ),
          Collection: (row) => <Target row={row} />,
          Documents: lostCountText,
          Recovery: (row) => (
            <Group gap="xs">
              {revertObstacle(row, database.spec.type === 'ShardedCluster') === null && (
                <SmallButton onClick={() => setReverted(row)}>Take this back</SmallButton>
              )}
              {isRowOf(chosen, row) ? (
                <Pill tone="info">Selected</Pill>
              ) : row.backup ? (
                <SmallButton onClick={() => choose(beforeRow(row))}>Select the moment before</SmallButton>
              ) : (
                'No earlier snapshot'
              )}
              {selection && selectorsOf(row).some((name) => !selected.has(name)) && (
                <SmallButton onClick={() => addNames(selectorsOf(row))}>Add to the names</SmallButton>
              )}
            </Group>
          ),
        }}
      />
      <SearchNotes search={search} />
      {reverted && <TakeBack database={database} row={reverted} onClose={() => setReverted(undefined)} />}
    </>
  );
}
