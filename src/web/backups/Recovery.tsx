/** The timeline of what can be restored, and the choice of a moment on it. */

import { Button, Checkbox, Group, NativeSelect, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { navigate } from 'wouter/use-browser-location';
import { parsePosition } from '../../base/oplogPosition.ts';
import { formatMoment, MINUTE } from '../../base/units.ts';
import {
  hasOplog,
  rangeNote,
  reachOf,
  selectBackup,
  selectSnapshot,
} from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { specForBackup } from '../../mongodb/plan/protection/restore/cloneSpec.ts';
import { documentOf } from '../api/client.ts';
import type { Backup, RestoreDrill } from '../api/types.ts';
import { type Job, JobDialog } from '../change/Review.tsx';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { utc } from '../ui/format.ts';
import { Card, Notice } from '../ui/parts.tsx';
import { CollectionForm } from './CollectionForm.tsx';
import { describeWrite, useWriteSearch, type Write, WriteSearch } from './WriteSearch.tsx';

/** A backup by name, or a point in time as the value of a datetime-local input. Neither means the newest backup. */
interface Choice {
  readonly backup?: string;
  readonly time?: string;
  /** Makes the time exact. */
  readonly before?: Write;
}

const atTime = (time: number | string): Choice => ({ time: utc(time).replace(' ', 'T') });

export function Recovery({
  database,
  backups,
  drills,
}: DatabaseProps & { backups: readonly Backup[]; drills: readonly RestoreDrill[] }): ReactNode {
  const { name, namespace, uid } = database.metadata;
  const { operate, edit } = useRights(database);
  const [choice, choose] = useState<Choice>({});
  const [previousData, setPreviousData] = useState('Keep');
  const [paused, setPaused] = useState(false);
  const pauseExpiry = paused || undefined;
  const [job, setJob] = useState<Job>();
  const points = backups.flatMap(({ metadata, spec, status }) =>
    status?.state === 'Succeeded' && status.restoreTo && metadata.namespace === namespace
      ? { name: metadata.name, type: spec.type, status, at: Date.parse(status.restoreTo) }
      : [],
  );
  const oplogEnd = Math.max(
    0,
    ...points.filter((each) => each.type === 'snapshot' && hasOplog(each)).map(reachOf),
  );
  const search = useWriteSearch(database, oplogEnd);
  if (points.length === 0) return null;
  const { before } = choice;
  const chooseBefore = (write: Write): void =>
    choose({ ...atTime(write.time), ...(write.backup && { backup: write.backup }), before: write });
  const ranges = database.status?.backup?.restorable ?? [];
  const time = choice.time === undefined ? undefined : Date.parse(`${choice.time}Z`);
  const point = parsePosition(before?.position ?? '') ?? { time };
  const found = Number.isNaN(time)
    ? ({ ok: false, error: 'Enter a date and time.' } as const)
    : selectBackup(points, { database: name, uid, backup: choice.backup, ...point });
  const chosen = points.find((each) => found.ok && each.name === found.value.name);
  const source = chosen && {
    backup: chosen.name,
    ...(before
      ? { oplogPosition: before.position }
      : time !== undefined && { pointInTime: formatMoment(time) }),
  };
  const snapshot = source && selectSnapshot(points, { database: name, uid, backup: choice.backup, ...point });
  const clone = (): void => {
    const spec = specForBackup(chosen!, undefined, database.spec, {
      storage: database.spec.storage,
      dataSource: { ...source, ...(pauseExpiry && { pauseExpiry }) },
    });
    navigate('/new', { state: { clone: documentOf('MongoDB', { name: `${name}-clone`, namespace }, spec) } });
  };

  const end = Math.max(Date.now(), ...points.map(({ at }) => at), ...ranges.map(({ to }) => Date.parse(to)));
  const span = Math.max(MINUTE, end - Math.min(...points.map(({ at }) => at))) * 1.05;
  const percent = (at: number | string): number =>
    Math.min(100, Math.max(0, 100 - (100 * (end - new Date(at).getTime())) / span));
  return (
    <Card title="Recovery timeline">
      <div className="timeline small">
        <span>Backups</span>
        <div className="lane">
          {points.map((each) => (
            <button
              key={each.name}
              type="button"
              tabIndex={-1}
              className="point"
              data-tone="info"
              style={{ left: `${percent(each.at)}%` }}
              title={`${each.name}, ${utc(each.at)}`}
              onClick={() => choose({ backup: each.name })}
            />
          ))}
          {chosen && <i className="cursor" style={{ left: `${percent(time ?? chosen.at)}%` }} />}
        </div>
        <span>Oplog</span>
        <div className="lane">
          {ranges.map(({ from, to }) => (
            <button
              key={from}
              type="button"
              tabIndex={-1}
              className="range"
              style={{ left: `${percent(from)}%`, width: `${percent(to) - percent(from)}%` }}
              title={`${utc(from)} to ${utc(to)}`}
              onClick={({ clientX, currentTarget }) => {
                const { left, width } = currentTarget.getBoundingClientRect();
                choose(
                  atTime(Date.parse(from) + ((clientX - left) / width) * (Date.parse(to) - Date.parse(from))),
                );
              }}
            />
          ))}
        </div>
        {search.report && (
          <>
            <span>Found</span>
            <div className="lane">
              {search.report.items.map((write) => (
                <button
                  key={describeWrite(write)}
                  type="button"
                  tabIndex={-1}
                  className="point"
                  data-tone="bad"
                  style={{ left: `${percent(write.time)}%` }}
                  title={describeWrite(write)}
                  onClick={() => chooseBefore(write)}
                />
              ))}
            </div>
          </>
        )}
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
        <span />
        <div className="spread muted">
          <time>{utc(end - span)}</time>
          <time className="wide-only">{utc(end - span / 2)}</time>
          <span>now</span>
        </div>
      </div>
      {operate && oplogEnd > 0 && <WriteSearch search={search} choose={chooseBefore} />}
      {before && (
        <Notice tone="info" title="Selected moment">
          Just before the {describeWrite(before)}.
        </Notice>
      )}
      <Group gap="xs" align="end">
        <NativeSelect
          label="Recover from"
          value={choice.time === undefined ? (chosen?.name ?? '') : ''}
          data={[
            { value: '', label: 'A point in time', disabled: ranges.length === 0 },
            ...points.map((each) => ({
              value: each.name,
              label: `${each.type === 'snapshot' ? 'Snapshot' : 'Backup'} of ${utc(each.at)}`,
            })),
          ]}
          onChange={({ target }) =>
            choose(target.value ? { backup: target.value } : atTime(ranges.at(-1)!.to))
          }
        />
        {choice.time !== undefined && (
          <TextInput
            label="Time (UTC)"
            type="datetime-local"
            step={1}
            error={!found.ok}
            value={choice.time}
            onChange={({ target }) => choose({ time: target.value })}
          />
        )}
        {operate && (
          <NativeSelect
            label="Current data"
            value={previousData}
            data={[
              { value: 'Keep', label: 'Keep for undo' },
              { value: 'Discard', label: 'Discard' },
            ]}
            onChange={({ target }) => setPreviousData(target.value)}
          />
        )}
        {edit && (
          <Button disabled={!source} onClick={clone}>
            Clone…
          </Button>
        )}
        {operate && (
          <Button
            variant="default"
            disabled={!source}
            onClick={() =>
              setJob({
                title: `Restore ${namespace}/${name}`,
                kind: 'Restore',
                spec: { ...source, previousData, pauseExpiry },
              })
            }
          >
            Restore in place…
          </Button>
        )}
      </Group>
      {(operate || edit) && (
        <Checkbox
          label="Pause expiry"
          description="TTL indexes delete no documents until you choose Resume expiry under Actions."
          checked={paused}
          onChange={({ target }) => setPaused(target.checked)}
        />
      )}
      {operate && points.some(({ type }) => type === 'snapshot') && (
        <CollectionForm
          key={before && describeWrite(before)}
          initial={before?.copyable ? before.namespace : ''}
          source={snapshot?.ok ? { ...source, backup: snapshot.value.name } : undefined}
          review={setJob}
        />
      )}
      <div className="muted small">
        {!found.ok
          ? found.error
          : ranges.length === 0
            ? 'No oplog has been saved, so only backups can be restored.'
            : `Restorable to any second from ${ranges.map((range) => `${utc(range.from)} to ${utc(range.to)} UTC${rangeNote(range)}`).join(', and from ')}.`}
      </div>
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
    </Card>
  );
}
