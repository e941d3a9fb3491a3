import { type ReactNode, useState } from 'react';
import type { IncidentDetails } from '../../api/incidents.ts';
import { formatCount } from '../../base/units.ts';
import { shortTimeline, type TimelineRow } from '../../model/display/incidents.ts';
import { utc } from '../ui/format.ts';
import { SmallButton } from '../ui/parts.tsx';

/** The rows that a long timeline shows at each end, until it is expanded. */
const ROWS_AT_END = 8;

export function Timeline({ incident }: { incident: IncidentDetails }): ReactNode {
  const [expanded, setExpanded] = useState(false);
  const { rows, earlierChanges } = shortTimeline(incident);
  const day = utc(incident.startedAt).slice(0, 10);
  const time = (at: string): ReactNode => (
    <time title={`${utc(at)} UTC`}>{utc(at).replace(`${day} `, '')}</time>
  );
  const list = (shown: readonly TimelineRow[]): ReactNode => (
    <ol className="history">
      {shown.map(({ at, lastAt, count, source, type, message }) => (
        <li key={message} data-tone={type === 'Warning' ? 'warn' : 'neutral'}>
          {time(at)}
          <div>
            {source === 'step' && <span className="muted">Belay: </span>}
            {message}{' '}
            {count > 1 && (
              <span className="muted small">
                {count} times, last at {time(lastAt)}
              </span>
            )}
          </div>
        </li>
      ))}
    </ol>
  );
  const hidden = rows.length - 2 * ROWS_AT_END;
  return (
    <>
      {expanded || hidden < 3 ? (
        list(rows)
      ) : (
        <>
          {list(rows.slice(0, ROWS_AT_END))}
          <div>
            <SmallButton onClick={() => setExpanded(true)}>Show {hidden} more</SmallButton>
          </div>
          {list(rows.slice(-ROWS_AT_END))}
        </>
      )}
      {earlierChanges.length > 0 && (
        <details>
          <summary>
            {formatCount(earlierChanges.length, 'change')} of the configuration before the incident
          </summary>
          {list(earlierChanges)}
        </details>
      )}
    </>
  );
}
