/** Warns if the data was already damaged at the chosen moment, or says that this has not been checked. */
import type { ReactNode } from 'react';
import { formatList, HOUR } from '../../base/units.ts';
import { utc } from '../ui/format.ts';
import { Failure, Notice, SmallButton } from '../ui/parts.tsx';
import { damageBefore } from './damage.ts';
import type { Source } from './restoreChoice.ts';
import type { Moment } from './restoreForm.ts';
import { type Search, SearchNotes } from './WriteSearch.tsx';

interface Props {
  readonly search: Search;
  readonly source: Source;
  /** Undefined for the whole database. */
  readonly selection: readonly string[] | undefined;
  /** The search's own table shows its progress, errors and warnings. */
  readonly isSearchShown: boolean;
  readonly choose: (moment: Moment) => void;
}

export function DamageCheck({ search, source, selection, isSearchShown, choose }: Props): ReactNode {
  const { period, report, error, rows, start } = search;
  const damage = damageBefore(source.position, rows, selection);
  const [earliest] = damage;
  const isCovered = period !== undefined && period.since <= source.at && source.at <= period.until;
  const check = (): void => start({ since: Math.max(0, source.at - HOUR), until: source.at });
  if (error !== null || (!isCovered && earliest === undefined))
    return (
      <>
        {isCovered && !isSearchShown && <Failure error={error} title="The check failed" />}
        <Notice
          tone="info"
          title="This moment has not been checked for earlier damage"
          actions={<SmallButton onClick={check}>Check the hour before</SmallButton>}
        >
          A restore also brings back the mistakes that were made before its moment.
        </Notice>
      </>
    );
  return (
    <>
      {earliest ? (
        <Notice
          tone="warn"
          title="The selected data may already be damaged at this moment"
          actions={
            <SmallButton onClick={() => choose({ kind: 'write', write: earliest })}>
              Select the moment before the earliest
            </SmallButton>
          }
        >
          The restored data would include{' '}
          {formatList(damage.map(({ description, time }) => `the ${description} at ${utc(time)} UTC`))}.
        </Notice>
      ) : (
        <div className="muted small" aria-live="polite">
          {report?.done
            ? `No drop or burst of the selected data was found between ${utc(report.since)} UTC and this moment.`
            : `Checking for earlier damage: ${report?.percent ?? 0}%`}
        </div>
      )}
      {!isSearchShown && <SearchNotes search={search} />}
    </>
  );
}
