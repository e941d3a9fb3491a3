/** The columns of `belay get` and the fields of `belay describe` for backups, restores and drills. */

import {
  formatBytes,
  formatCount,
  formatDuration,
  formatMoment,
  type Millis,
  SECOND,
} from '../../base/units.ts';
import type { MongoDBStatus } from '../../model/index.ts';
import { listAt, mapAt, numberAt, textAt } from '../../model/paths.ts';
import { rangeNote } from '../../mongodb/plan/protection/backup/selection.ts';
import type { ApiObject } from '../connection/client.ts';
import { age } from '../display/output.ts';

type Read = (object: ApiObject, now: Millis) => string | undefined;
type Pair = readonly [label: string, value: string];

interface Column {
  readonly title: string;
  readonly wide: boolean;
  readonly value: (object: ApiObject, now: Millis) => string;
}

const moment = (time: string): string => formatMoment(Date.parse(time));
const ago = (time: string, now: Millis): string => `${moment(time)} (${age(time, now)} ago)`;
/** A point-in-time restore must be later than its base backup. */
const range = (from: string, to: string): string =>
  `${formatMoment(Date.parse(from) + SECOND)} to ${moment(to)}`;

/** A field of the status or, failing that, of the spec. */
const field =
  (name: string, format: (text: string, now: Millis) => string = String): Read =>
  ({ status, spec }, now) => {
    const value = textAt(status, name) ?? textAt(spec, name);
    return value && format(value, now);
  };
const amount =
  (name: string, format: (value: number) => string = String): Read =>
  ({ status }) => {
    const value = numberAt(status, name);
    return value === undefined ? undefined : format(value);
  };
const ofSnapshot =
  (name: string, format: (value: number) => string): Read =>
  (object, now) =>
    amount(name, format)({ ...object, status: mapAt(object.status, 'snapshot') }, now);
const between =
  (first: string, last: string, format: (from: string, to: string) => string): Read =>
  ({ status }) => {
    const [from, to] = [textAt(status, first), textAt(status, last)];
    return from && to && format(from, to);
  };

const duration = between('startedAt', 'finishedAt', (from, to) =>
  formatDuration(Date.parse(to) - Date.parse(from)),
);
const size = amount('sizeBytes', formatBytes);
const recovery = amount('recoveryMillis', formatDuration);
const state: Read = ({ metadata, status }) =>
  metadata.deletionTimestamp === undefined
    ? (textAt(status, 'problem', 'reason') ?? textAt(status, 'state') ?? 'Waiting')
    : 'Deleting';
/** An unusable backup has no range, even if the oplog after it is stored. */
const restorable: Read = (object, now) =>
  state(object, now) === 'Succeeded'
    ? between('restoreTo', 'restorableUntil', range)(object, now)
    : undefined;
const location: Read = ({ spec }) =>
  textAt(spec, 'path') ?? ['s3:/', spec['bucket'], spec['prefix']].filter(Boolean).join('/');

const column = (title: string, read: Read, wide = false): Column => ({
  title,
  wide,
  value: (object, now) => read(object, now) || '–',
});
const wide = (title: string, read: Read): Column => column(title, read, true);
const columns = (...own: readonly Column[]): readonly Column[] => [
  column('NAME', ({ metadata }) => metadata.name),
  ...own,
  column('AGE', ({ metadata, status }, now) =>
    age(textAt(status, 'startedAt') ?? metadata.creationTimestamp, now),
  ),
  wide('MESSAGE', field('message')),
];
const JOB: readonly Column[] = [
  column('MONGODB', ({ spec }) => textAt(spec, 'mongodbResourceRef', 'name')),
  column('STATE', state),
];

export const BACKUP_COLUMNS: Readonly<Record<string, readonly Column[]>> = {
  BackupStorage: columns(
    column('TYPE', field('type')),
    column('LOCATION', location),
    wide('ENDPOINT', field('endpointUrl')),
    column('PHASE', ({ status }) => textAt(status, 'phase') ?? 'Pending'),
    column('BACKUPS', amount('backups')),
  ),
  Backup: columns(
    ...JOB,
    column('SIZE', size),
    column('DATA AS OF', field('restoreTo', moment)),
    wide('OPLOG UNTIL', field('restorableUntil', moment)),
    wide('TYPE', field('type')),
    wide('VERSION', field('mongodbVersion')),
    wide('SCHEDULE', field('schedule')),
    column('STORAGE', field('storage')),
    wide('SOURCE', field('prefix')),
  ),
  Restore: columns(
    ...JOB,
    column('BACKUP', ({ spec }) => textAt(spec, 'backup') ?? textAt(spec, 'undo')?.replace(/^/, 'undo:')),
    wide('UNDO UNTIL', field('undoUntil', moment)),
    column('POINT IN TIME', field('pointInTime', moment)),
    wide('COLLECTIONS', ({ spec }) => listAt(spec, 'namespaces').join(',') || 'all'),
    column('DURATION', duration),
  ),
  RestoreDrill: columns(
    ...JOB,
    column('BACKUP', field('backup')),
    column('RECOVERY', recovery),
    wide('COLLECTIONS', amount('collections')),
    wide('DOCUMENTS', amount('documents')),
  ),
};

const PROGRESS: Readonly<Record<string, Read>> = {
  State: state,
  Stage: field('stage'),
  Started: field('startedAt', ago),
  Duration: duration,
};

const FIELDS: Readonly<Record<string, Readonly<Record<string, Read>>>> = {
  BackupStorage: { Location: location, Backups: amount('backups'), Checked: field('lastChecked', ago) },
  Backup: {
    ...PROGRESS,
    'Data as of': field('restoreTo', ago),
    Restorable: restorable,
    'Range ended': field('rangeEndReason'),
    Size: size,
    'Full size': ofSnapshot('restoredBytes', formatBytes),
    Member: ({ status }) => textAt(status, 'snapshot', 'member'),
    'Under lock': ofSnapshot('lockedMillis', formatDuration),
    Version: field('mongodbVersion'),
    FCV: field('featureCompatibilityVersion'),
    'Replica sets': ({ status }) => listAt(status, 'replicaSets').join(', '),
    Location: field('destination'),
    'PBM name': (object, now) =>
      object.spec['type'] === 'snapshot' ? undefined : field('pbmName')(object, now),
    'restic ID': ({ status }) => textAt(status, 'snapshot', 'id'),
  },
  Restore: {
    ...PROGRESS,
    'Undo until': field('undoUntil', moment),
    'Safety backup': field('safetyBackup'),
    'PBM name': field('pbmName'),
  },
  RestoreDrill: {
    ...PROGRESS,
    Backup: field('backup'),
    'Oplog until': field('pointInTime', moment),
    Scratch: field('scratch'),
    Recovery: recovery,
    Collections: amount('collections'),
    Documents: amount('documents'),
    Matched: amount('matched'),
    Failure: field('failure'),
  },
};

export function backupFields(object: ApiObject, now: Millis): readonly Pair[] {
  const pairs =
    object.kind === 'MongoDB'
      ? databaseFields(object.status ?? {}, now)
      : Object.entries(FIELDS[object.kind] ?? {}).map(([label, read]) => [label, read(object, now)] as const);
  return pairs.filter((pair): pair is Pair => Boolean(pair[1]));
}

function databaseFields(
  { backup, drills = {} }: Partial<MongoDBStatus>,
  now: Millis,
): readonly (readonly [string, string | undefined])[] {
  if (backup === undefined) return [];
  const { lastSuccessful: last, restorable, schedules } = backup;
  const { lastProven: proven, lastFailed: failed } = drills;
  return [
    ['Last backup', last ? `${last.name}, data as of ${ago(last.restoreTo, now)}` : 'none'],
    ['Backing up', backup.running],
    ...schedules.map(
      ({ name, next, skipped }) =>
        [
          'Next backup',
          next && `${moment(next)} (${name}${skipped > 0 ? `, ${formatCount(skipped, 'run')} skipped` : ''})`,
        ] as const,
    ),
    ['PITR', backup.pitr],
    ...restorable.map(
      (each): Pair => [
        'Restorable',
        `${range(each.from, each.to)} (${age(each.to, now)} ago)${rangeNote(each)}`,
      ],
    ),
    [
      'Last proven',
      proven
        ? `${ago(proven.at, now)}: a drill restored ${proven.backup} in ${formatDuration(proven.recoveryMillis)}`
        : 'never: no restore drill has succeeded',
    ],
    ['Drill failed', failed && `${ago(failed.at, now)}: ${failed.message}`],
    ['Next drill', drills.next && moment(drills.next)],
  ];
}
