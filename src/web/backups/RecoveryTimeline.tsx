/** The backups, saved oplog and drills of a database on a time axis. A click chooses a moment. */

import { type ReactNode, useState } from 'react';
import type { WriteRow } from '../../api/oplogSearch.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { protectionOf, rangeNote } from '../../model/display/protection.ts';
import { millisOf } from '../../model/schema/quantity.ts';
import type { RestoreDrill } from '../api/types.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { utc } from '../ui/format.ts';
import { SmallButton } from '../ui/parts.tsx';
import { atTime, beforeRow, type Point } from './restoreChoice.ts';
import type { Moment } from './restoreForm.ts';
import { describeWrite } from './WriteSearch.tsx';

const MAX_TICKS = 9;
const TICK_STEPS: readonly Millis[] = [
  ...[10, 30].map((count) => count * SECOND),
  ...[1, 2, 5, 15, 30].map((count) => count * MINUTE),
  ...[1, 3, 6, 12].map((count) => count * HOUR),
  ...[1, 2, 7, 14, 30, 90].map((count) => count * DAY),
];

/** Round times within a period. Midnight is labelled with its date. */
function ticksOf(start: Millis, end: Millis): readonly { readonly at: Millis; readonly label: string }[] {
  const step = TICK_STEPS.find((each) => (end - start) / each <= MAX_TICKS) ?? 365 * DAY;
  const first = Math.ceil(start / step) * step;
  return Array.from({ length: Math.floor((end - first) / step) + 1 }, (_, index) => {
    const at = first + index * step;
    return { at, label: at % DAY === 0 ? utc(at).slice(0, 10) : utc(at).slice(11, step < MINUTE ? 19 : 16) };
  });
}

interface Props extends DatabaseProps {
  readonly points: readonly Point[];
  readonly drills?: readonly RestoreDrill[];
  readonly writes?: readonly WriteRow[];
  readonly cursor?: Millis;
  readonly choose: (moment: Moment) => void;
}

export function RecoveryTimeline({ database, points, drills, writes, cursor, choose }: Props): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  // The earliest restorable time is one second after the start of a range.
  const ranges = (database.status?.backup?.restorable ?? []).map((range) => ({
    ...range,
    from: new Date(Math.min(Date.parse(range.from) + SECOND, Date.parse(range.to))).toISOString(),
  }));
  const oldest = Math.min(...points.map(({ at }) => at));
  const window = millisOf(database.spec.backup?.recoveryWindow, Infinity);
  const end = Math.max(Date.now(), ...points.map(({ at }) => at), ...ranges.map(({ to }) => Date.parse(to)));
  const start = showsAll ? oldest : Math.max(oldest, Math.min(cursor ?? end, end - window));
  const span = Math.max(MINUTE, end - start) * 1.05;
  const percent = (at: Millis | string): number =>
    Math.min(100, Math.max(0, 100 - (100 * (end - new Date(at).getTime())) / span));
  const mark = (title: string, at: Millis | string, tone: string, moment: Moment): ReactNode => (
    <button
      key={title}
      type="button"
      tabIndex={-1}
      className="point"
      data-tone={tone}
      style={{ left: `${percent(at)}%` }}
      title={title}
      onClick={() => choose(moment)}
    />
  );
  return (
    <>
      <div className="timeline small">
        <span>Backups</span>
        <div className="lane">
          {points
            .filter(({ at }) => percent(at) > 0)
            .map(({ name, at }) => mark(`${name}, ${utc(at)}`, at, 'info', { kind: 'backup', backup: name }))}
          {cursor !== undefined && <i className="cursor" style={{ left: `${percent(cursor)}%` }} />}
        </div>
        <span>Any second</span>
        <div className="lane">
          {ranges
            .filter(({ to }) => percent(to) > 0)
            .map(({ from, to }) => (
              <button
                key={from}
                type="button"
                tabIndex={-1}
                className="range"
                style={{ left: `${percent(from)}%`, width: `${percent(to) - percent(from)}%` }}
                title={`${utc(from)} to ${utc(to)}`}
                onClick={({ clientX, currentTarget }) => {
                  const { left, width } = currentTarget.getBoundingClientRect();
                  const first = Math.max(Date.parse(from), end - span);
                  choose(atTime(first + ((clientX - left) / width) * (Date.parse(to) - first)));
                }}
              />
            ))}
        </div>
        {writes && (
          <>
            <span>Found</span>
            <div className="lane">
              {writes.map((write) => mark(describeWrite(write), write.time, 'bad', beforeRow(write)))}
            </div>
          </>
        )}
        {drills && (
          <>
            <span>Drills</span>
            <div className="lane">
              {drills.map(
                ({ metadata, status }) =>
                  status?.checkedAt &&
                  percent(status.checkedAt) > 0 && (
                    <i
                      key={metadata.uid}
                      className="point"
                      data-tone={status.failure ? 'bad' : 'good'}
                      style={{ left: `${percent(status.checkedAt)}%` }}
                      title={`${metadata.name}: ${status.failure ?? 'passed'}`}
                    />
                  ),
              )}
            </div>
          </>
        )}
        <span className="muted">UTC</span>
        <div className="axis muted">
          {ticksOf(end - span * 0.97, end - span * 0.05).map(({ at, label }) => (
            <time key={at} style={{ left: `${percent(at)}%` }}>
              {label}
            </time>
          ))}
          <span>now</span>
        </div>
      </div>
      {oldest < end - window && (
        <div>
          <SmallButton onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show the window' : 'Show older backups'}
          </SmallButton>
        </div>
      )}
      <div className="muted small">
        {protectionOf(database.status).label === 'Not protected' &&
          'The backups are failing, so a restore may fail too. '}
        {ranges.length === 0
          ? 'No oplog has been saved, so only backups can be restored.'
          : `Restorable to any second from ${ranges.map((range) => `${utc(range.from)} to ${utc(range.to)} UTC${rangeNote(range)}`).join(', and from ')}.`}
      </div>
    </>
  );
}
