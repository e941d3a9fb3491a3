/** The columns of `belay get` and the fields of `belay describe` for backups, restores, drills and rehearsals. */

import type { ApiObject } from '../../../api/objects.ts';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatMoment,
  type Millis,
  SECOND,
} from '../../../base/units.ts';
import { accountText, NO_OMISSIONS, ttlText } from '../../../model/display/omissions.ts';
import {
  monthlyText,
  restoreText,
  savingText,
  snapshotText,
  usageText,
} from '../../../model/display/predictionText.ts';
import { evidenceOf, rangeNote } from '../../../model/display/protection.ts';
import { changeText, regressionCount } from '../../../model/display/rehearsalText.ts';
import type { MongoDBStatus } from '../../../model/index.ts';
import type { BucketProtection } from '../../../model/kinds/backupStorage.ts';
import { OMISSIONS_COLLECTION } from '../../../model/kinds/omissionsCollection.ts';
import type { Prediction } from '../../../model/kinds/prediction.ts';
import type { ProofSummary } from '../../../model/kinds/proof.ts';
import type { ReadBackSummary } from '../../../model/kinds/readBack.ts';
import type { Omissions } from '../../../model/kinds/restoreOmissions.ts';
import { storageAddress } from '../../../model/kinds/storageTypes.ts';
import { isAutomatic } from '../../../mongodb/plan/protection/backup/desired.ts';
import { hasKind } from '../../core/connection/client.ts';
import { age } from '../../core/output.ts';
import { AGE, type Column, type ColumnsByKind, column, NAME, wide } from './columns.ts';
import { type Field, repeated } from './fields.ts';

type Job = 'Backup' | 'Restore' | 'RestoreDrill' | 'Rehearsal';

const moment = (time: string): string => formatMoment(Date.parse(time));
const ago = (time: string, now: Millis): string => `${moment(time)} (${age(time, now)} ago)`;
/** A point-in-time restore must be later than its base backup. */
const range = (from: string, to: string): string =>
  `${formatMoment(Date.parse(from) + SECOND)} to ${moment(to)}`;

const shown = <Value>(
  value: Value | undefined,
  format: (value: Value) => string = String,
): string | undefined => (value === undefined ? undefined : format(value));

function duration({ status }: ApiObject<Job>): string | undefined {
  const { startedAt, finishedAt } = status ?? {};
  return startedAt && finishedAt && formatDuration(Date.parse(finishedAt) - Date.parse(startedAt));
}

function state({ kind, metadata, status }: ApiObject<Job>): string {
  if (metadata.deletionTimestamp !== undefined) return 'Deleting';
  return (kind === 'Backup' ? status?.problem?.reason : undefined) ?? status?.state ?? 'Waiting';
}

const location = ({ spec }: ApiObject<'BackupStorage'>): string => storageAddress(spec);

const MESSAGE = wide('MESSAGE', ({ status }: ApiObject<Job | 'BackupStorage'>) => status?.message);
const JOB_START: readonly Column<ApiObject<Job>>[] = [
  NAME,
  column('MONGODB', ({ spec }) => spec.mongodbResourceRef.name),
  column('STATE', state),
];
const JOB_END: readonly Column<ApiObject<Job>>[] = [
  column('AGE', ({ metadata, status }, now) => age(status?.startedAt ?? metadata.creationTimestamp, now)),
  MESSAGE,
];

export const BACKUP_COLUMNS: ColumnsByKind = {
  BackupStorage: [
    NAME,
    column('TYPE', ({ spec }) => spec.type),
    column('LOCATION', location),
    wide('ENDPOINT', ({ spec }) => ('endpointUrl' in spec ? spec.endpointUrl : undefined)),
    column('PHASE', ({ status }) => status?.phase ?? 'Pending'),
    column('BACKUPS', ({ status }) => status?.backups),
    AGE,
    MESSAGE,
  ],
  Backup: [
    ...JOB_START,
    column('SIZE', ({ status }) => shown(status?.sizeBytes, formatBytes)),
    column('DATA AS OF', ({ status }) => shown(status?.restoreTo, moment)),
    wide('OPLOG UNTIL', ({ status }) => shown(status?.restorableUntil, moment)),
    wide('TYPE', ({ spec }) => spec.type),
    wide('VERSION', ({ status }) => status?.mongodbVersion),
    wide('SCHEDULE', ({ spec }) => spec.schedule),
    column('STORAGE', ({ spec, status }) => status?.storage ?? spec.storage),
    wide('SOURCE', ({ status }) => status?.prefix),
    ...JOB_END,
    // This column comes last, so that scripts find the other columns at their positions.
    column('PROOF', (backup) => (state(backup) === 'Succeeded' ? backup.status?.proof?.state : undefined)),
  ],
  Restore: [
    ...JOB_START,
    column('BACKUP', ({ spec }) => spec.backup ?? spec.undo?.replace(/^/, 'undo:')),
    wide('UNDO UNTIL', ({ status }) => shown(status?.undoUntil, moment)),
    column('POINT IN TIME', ({ spec }) => spec.oplogPosition ?? shown(spec.pointInTime, moment)),
    wide('COLLECTIONS', ({ spec }) => spec.namespaces.join(',') || 'all'),
    column('DURATION', duration),
    ...JOB_END,
  ],
  RestoreDrill: [
    ...JOB_START,
    column('BACKUP', ({ spec, status }) => status?.backup ?? spec.backup),
    column('RECOVERY', ({ status }) => shown(status?.recoveryMillis, formatDuration)),
    wide('COLLECTIONS', ({ status }) => status?.collections),
    wide('DOCUMENTS', ({ status }) => status?.documents),
    ...JOB_END,
  ],
  Rehearsal: [
    ...JOB_START,
    column('REGRESSIONS', ({ status }) =>
      status?.state === 'Succeeded' ? regressionCount(status) : undefined,
    ),
    column('CHANGE', ({ spec, status }) => changeText(spec, status)),
    wide('MEMBER', ({ status }) => status?.member),
    ...JOB_END,
  ],
};

export function backupFields(object: ApiObject, now: Millis): readonly Field[] {
  if (hasKind(object, 'MongoDB'))
    return [
      ['Window', object.status?.backup && object.spec.backup?.recoveryWindow],
      ...databaseFields(object.status ?? {}, now),
    ];
  if (hasKind(object, 'BackupStorage')) return storageFields(object, now);
  if (hasKind(object, 'Backup')) return [...progressFields(object, now), ...contentFields(object, now)];
  if (hasKind(object, 'Restore')) return [...progressFields(object, now), ...restoreFields(object)];
  if (hasKind(object, 'Rehearsal')) return progressFields(object, now);
  return hasKind(object, 'RestoreDrill') ? [...progressFields(object, now), ...drillFields(object)] : [];
}

const storageFields = (storage: ApiObject<'BackupStorage'>, now: Millis): readonly Field[] => [
  ['Location', location(storage)],
  ['Backups', shown(storage.status?.backups)],
  ['Size', shown(storage.status?.usage, usageText)],
  ['Checked', shown(storage.status?.lastChecked, (time) => ago(time, now))],
  ['Versioning', storage.status?.protection?.versioning],
  ['Object Lock', shown(storage.status?.protection, lockText)],
  ['Protected until', shown(storage.status?.protection?.protectedUntil, moment)],
];

const lockText = ({ lock, keysCanDelete }: BucketProtection): string =>
  `${lock ? `${lock.mode} for ${lock.days}d` : 'none'}; the keys ${keysCanDelete ? 'can' : 'cannot'} permanently delete a new file`;

const progressFields = (job: ApiObject<Job>, now: Millis): readonly Field[] => [
  ['State', state(job)],
  ['Stage', job.kind === 'Backup' ? undefined : job.status?.stage],
  ['Started', shown(job.status?.startedAt, (time) => ago(time, now))],
  ['Duration', duration(job)],
];

function contentFields(backup: ApiObject<'Backup'>, now: Millis): readonly Field[] {
  const { spec, status = {} } = backup;
  const { restoreTo, restorableUntil, continues } = status;
  // A continuation has copied nothing.
  const snapshot = continues ? undefined : status.snapshot;
  const parts = snapshot === undefined ? [] : (snapshot.parts ?? [snapshot]);
  // An unusable backup has no range, even if the oplog after it is stored.
  const hasRange = state(backup) === 'Succeeded' && restoreTo && restorableUntil;
  return [
    ['Data as of', shown(restoreTo, (time) => ago(time, now))],
    ['Restorable', hasRange ? range(restoreTo, restorableUntil) : undefined],
    ...(status.uncertainTimes ?? []).map(({ from, to }): Field => ['Wrong clock', range(from, to)]),
    ['Latest position', state(backup) === 'Succeeded' ? status.latest?.position : undefined],
    ['Range ended', status.rangeEndReason],
    ['Proof', shown(status.proof, ({ state, at, message }) => `${state}, ${ago(at, now)}: ${message}`)],
    [
      'Continues',
      shown(
        continues,
        ({ snapshot: name, snapshotTime }) => `${name} as of ${moment(snapshotTime)}, and the oplog after it`,
      ),
    ],
    ['Size', shown(status.sizeBytes, formatBytes)],
    ['Full size', shown(status.snapshot?.restoredBytes, formatBytes)],
    ['Member', parts.map((part) => part.member).join(', ')],
    [
      'Method',
      shown(snapshot?.method, (method) => [method, snapshot?.methodReason].filter(Boolean).join(': ')),
    ],
    [
      'Under lock',
      shown(
        snapshot?.lockedMillis,
        (time) => formatDuration(time) + (snapshot?.stalledWrites ? '; majority writes waited' : ''),
      ),
    ],
    [
      'Without checkpoints',
      shown(snapshot?.method === 'online' ? snapshot.holdMillis : undefined, formatDuration),
    ],
    ['Local copy', shown(snapshot?.copyBytes, formatBytes)],
    [
      'Spool',
      shown(
        snapshot?.spoolBytes,
        (bytes) =>
          formatBytes(bytes) +
          (snapshot?.overflowBytes ? `, of which ${formatBytes(snapshot.overflowBytes)} did not fit` : ''),
      ),
    ],
    ['Version', status.mongodbVersion],
    ['FCV', status.featureCompatibilityVersion],
    ['Replica sets', status.replicaSets?.join(', ')],
    ['Location', status.destination],
    ['PBM name', spec.type === 'snapshot' ? undefined : status.pbmName],
    ['restic ID', parts.map((part) => part.id).join(', ')],
  ];
}

const restoreFields = ({ status = {} }: ApiObject<'Restore'>): readonly Field[] => [
  ['Read from', status.storage && `${status.storage}, backup ${status.backup}`],
  ['Outage', shown(status.outageMillis, formatDuration)],
  ['Undo until', shown(status.undoUntil, moment)],
  ['Safety backup', status.safetyBackup],
  ['PBM name', status.pbmName],
  ...omissionFields(status.omissions ?? NO_OMISSIONS),
];

function omissionFields({ ttls, missingUsers, restoredUsers, notes, totals }: Omissions): readonly Field[] {
  const listed = (label: string, texts: readonly string[], total: number): readonly Field[] => [
    ...repeated(label, texts),
    [label, total > texts.length && `and ${total - texts.length} more in admin.${OMISSIONS_COLLECTION}`],
  ];
  return [
    ...listed('TTL omitted', ttls.map(ttlText), totals.ttls),
    ...listed('Missing', missingUsers.map(accountText), totals.missingUsers),
    ...listed('Brought back', restoredUsers.map(accountText), totals.restoredUsers),
    ...listed('Difference', notes, totals.notes),
  ];
}

const drillFields = ({ spec, status = {} }: ApiObject<'RestoreDrill'>): readonly Field[] => [
  ['Backup', status.backup ?? spec.backup],
  ['Oplog until', shown(status.pointInTime, moment)],
  ['Scratch', status.scratch],
  ['Recovery', shown(status.recoveryMillis, formatDuration)],
  ['Collections', shown(status.collections)],
  ['Documents', shown(status.documents)],
  ['Matched', shown(status.matched)],
  ['Failure', status.failure],
];

const PROOF_WORDS: Readonly<Record<ProofSummary['state'], string>> = {
  Proven: 'proven',
  Partial: 'partly proven',
  Failed: 'failed',
  Pending: 'not proven yet',
  NotProven: 'not proven',
  Disabled: 'not proven',
};

/** Begins with the label that `belay get` shows, unless the proof has failed. */
function proofText(proof: ProofSummary, status: Partial<MongoDBStatus>, now: Millis): string {
  const { label, message } = evidenceOf(status);
  const verdict =
    proof.state === 'Failed'
      ? `failed: ${proof.backup}: ${proof.message}`
      : `${label.toLowerCase()}: ${message}`;
  if (proof.lastProven === undefined) return verdict;
  const { backup, at } = proof.lastProven;
  const when = `${age(at, now)} ago`;
  return label === 'Not proven' || proof.state === 'Failed'
    ? `${verdict}; ${backup} passed an earlier proof ${when}`
    : `${verdict} (last proof ${when})`;
}

function databaseFields({ backup, drills = {} }: Partial<MongoDBStatus>, now: Millis): readonly Field[] {
  if (backup === undefined) return [];
  const { lastSuccessful: last, restorable, schedules, archive, nextSnapshots = [] } = backup;
  const declared = schedules.filter(({ name }) => nextSnapshots.length === 0 || !isAutomatic(name));
  const { lastProven: proven, lastFailed: failed } = drills;
  const withoutBackup = backup.proof?.state === 'Failed' ? 'none that is known to restore' : 'none';
  return [
    ['Last backup', last ? `${last.name}, data as of ${ago(last.restoreTo, now)}` : withoutBackup],
    ['Proven until', last?.provenUntil && ago(last.provenUntil, now)],
    ['Backing up', backup.running],
    ...repeated(
      'Next backup',
      nextSnapshots.map(({ storage, at, message }) => `${moment(at)} on ${storage}, because ${message}`),
    ),
    ...declared.map(
      ({ name, next, skipped }): Field => [
        'Next backup',
        next && `${moment(next)} (${name}${skipped > 0 ? `, ${formatCount(skipped, 'run')} skipped` : ''})`,
      ],
    ),
    ['PITR', backup.pitr],
    [
      'Archived',
      archive &&
        (archive.savedUntil
          ? `until ${ago(archive.savedUntil, now)}; uploading: ${archive.members.join(', ') || 'no member'}`
          : 'nothing yet'),
    ],
    [
      'Write stall',
      shown(backup.maxWriteStall, (limit) => `up to ${limit}, if writes need a snapshot's member`),
    ],
    ...repeated(
      'Restorable',
      restorable.map((each) => `${range(each.from, each.to)} (${age(each.to, now)} ago)${rangeNote(each)}`),
    ),
    ['Proof', shown(backup.proof, (proof) => proofText(proof, { backup, drills }, now))],
    ...repeated(
      'Read back',
      (backup.readBack ?? []).map((each) => readBackText(each, now)),
    ),
    [
      'Drill passed',
      proven
        ? `${ago(proven.at, now)}: restored ${proven.backup} in ${formatDuration(proven.recoveryMillis)}`
        : 'never',
    ],
    ['Drill failed', failed && `${ago(failed.at, now)}: ${failed.message}`],
    ['Next drill', drills.next && moment(drills.next)],
    ...repeated(
      'Predicted',
      (backup.predictions ?? []).flatMap((each) => predictionLines(each, now)),
    ),
    ...(backup.destinations ?? []).map((each) => destinationField(each, drills, now)),
  ];
}

function predictionLines(prediction: Prediction, now: Millis): readonly string[] {
  const saving = savingText(prediction);
  return [
    `next snapshot ${snapshotText(prediction)}`,
    `restore to now ${restoreText(prediction, now)}`,
    `each month ${monthlyText(prediction)}`,
    ...(saving ? [saving] : []),
  ].map((line) => `on ${prediction.storage}: ${line}`);
}

function readBackText(summary: ReadBackSummary, now: Millis): string {
  const { storage, since, readBytes, totalBytes, completeSince, suspectFiles } = summary;
  const parts = [
    `${storage}: ${formatBytes(readBytes)} of ${formatBytes(totalBytes)} since ${ago(since, now)}`,
    completeSince && completeSince !== since && `everything since ${ago(completeSince, now)}`,
    suspectFiles > 0 && `${formatCount(suspectFiles, 'file')} read wrong`,
  ];
  return parts.filter(Boolean).join('; ');
}

type Destination = NonNullable<NonNullable<MongoDBStatus['backup']>['destinations']>[number];

function destinationField(
  { storage, restorable, proof, protectedUntil, problem }: Destination,
  drills: NonNullable<MongoDBStatus['drills']>,
  now: Millis,
): Field {
  const { lastProven, lastFailed } = drills.storages?.find((each) => each.storage === storage) ?? {};
  const passed = lastProven ? `drill passed ${age(lastProven.at, now)} ago` : 'no drill yet';
  const ranges = restorable.map(({ from, to }) => range(from, to)).join(' and ');
  const last = restorable.at(-1);
  const parts = [
    last ? `${ranges} (${age(last.to, now)} ago)` : 'nothing restorable yet',
    proof && PROOF_WORDS[proof.meanwhile ?? proof.state],
    lastFailed ? 'drill failed' : passed,
    protectedUntil && `protected until ${moment(protectedUntil)}`,
    problem,
  ];
  return [`On ${storage}`, parts.filter(Boolean).join('; ')];
}
