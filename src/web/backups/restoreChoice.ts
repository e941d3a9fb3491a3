/** The moment that a restore returns to, and the backup that reaches it. */
import { parsePosition } from '../../base/oplogPosition.ts';
import { err, ok, type Result } from '../../base/result.ts';
import { formatMoment, type Millis } from '../../base/units.ts';
import {
  type Candidate,
  type RestoreTarget,
  selectBackup,
} from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import type { Backup, MongoDB } from '../api/types.ts';
import { databaseUrl, inputTime, utc } from '../ui/format.ts';
import type { Write } from './WriteSearch.tsx';

export type Moment =
  /** The time is the value of a datetime-local input. */
  | { readonly kind: 'time'; readonly time: string }
  | { readonly kind: 'backup'; readonly backup: string }
  | { readonly kind: 'write'; readonly write?: Write };

/** A backup that can be restored, and the time of its data. */
export interface Point extends Required<Candidate> {
  readonly at: Millis;
}

export const atTime = (time: Millis | string): Moment => ({ kind: 'time', time: inputTime(time) });

/** Newest first. */
export const pointsOf = (database: MongoDB, backups: readonly Backup[]): readonly Point[] =>
  backups
    .filter(
      ({ metadata }) => metadata.namespace === database.metadata.namespace && !metadata.deletionTimestamp,
    )
    .flatMap(({ metadata, spec, status }) =>
      status?.state === 'Succeeded' && status.restoreTo
        ? { name: metadata.name, type: spec.type, status, at: Date.parse(status.restoreTo) }
        : [],
    )
    .sort((a, b) => b.at - a.at);

/** The address of the guided restore, which can name the moment. */
export function restoreUrl({ metadata }: MongoDB, moment?: Moment): string {
  const url = databaseUrl(metadata, 'restore');
  if (moment?.kind === 'backup') return `${url}?backup=${moment.backup}`;
  return moment?.kind === 'time' ? `${url}?time=${moment.time}` : url;
}

/** Without a moment in the address, it is the latest one. */
export function initialMoment(query: URLSearchParams, { status }: MongoDB, points: readonly Point[]): Moment {
  const [backup, time] = [query.get('backup'), query.get('time')];
  if (backup !== null) return { kind: 'backup', backup };
  if (time !== null) return { kind: 'time', time };
  const end = status?.backup?.restorable.at(-1)?.to;
  const [newest] = points;
  const isLatest = end !== undefined && Date.parse(end) >= (newest?.at ?? 0);
  return isLatest ? atTime(end) : { kind: 'backup', backup: newest?.name ?? '' };
}

export interface Source {
  readonly backup: Point;
  readonly target: RestoreTarget;
  readonly at: Millis;
  /** Completes "Restore it …". */
  readonly text: string;
}

/** The error says what is missing, or why the moment cannot be restored. */
export function sourceOf(
  { metadata }: MongoDB,
  points: readonly Point[],
  moment: Moment,
): Result<Source, string> {
  const select = (wanted: object, rest: Omit<Source, 'backup'>): Result<Source, string> => {
    const found = selectBackup(points, { database: metadata.name, uid: metadata.uid, ...wanted });
    return found.ok ? ok({ backup: found.value as Point, ...rest }) : found;
  };
  if (moment.kind === 'backup') {
    const at = points.find(({ name }) => name === moment.backup)?.at ?? 0;
    return select({ backup: moment.backup }, { target: {}, at, text: `as it was at ${utc(at)} UTC` });
  }
  if (moment.kind === 'time') {
    const at = Date.parse(`${moment.time}Z`);
    if (Number.isNaN(at)) return err('Enter a date and time.');
    const target = { pointInTime: formatMoment(at) };
    return select({ time: at }, { target, at, text: `as it was at ${utc(at)} UTC` });
  }
  if (moment.write === undefined) return err('Search the oplog, and select a write.');
  const { kind, namespace, time, position, backup } = moment.write;
  const text = `as it was just before the ${kind} of ${namespace} at ${utc(time)} UTC`;
  return select(
    { backup, ...parsePosition(position) },
    { target: { oplogPosition: position }, at: Date.parse(time), text },
  );
}
