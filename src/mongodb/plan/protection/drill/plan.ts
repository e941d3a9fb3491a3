/** Decides the next action of a restore drill. Its status is its only persisted state. */

import { valueOr } from '../../../../base/result.ts';
import {
  type Bytes,
  formatBytes,
  formatCount,
  formatDuration,
  GIB,
  HOUR,
  MINUTE,
  type Millis,
} from '../../../../base/units.ts';
import {
  type MongoDBSpec,
  type MongoDBStatus,
  parseBytes,
  parseDuration,
  type Restore,
  type ShardedClusterSpec,
  seriesOf,
} from '../../../../model/index.ts';
import {
  AUTO_LIMIT,
  type DrillStatus,
  type RestoreDrill,
  scratchNameInPods,
} from '../../../../model/kinds/drill.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import { patchedVersion } from '../../../../model/mongodb/patchVersions.ts';
import type { CheckDataCommand, DataCheck } from '../../../../protocol/dataCheck.ts';
import type { HostFacts } from '../../../../protocol/facts.ts';
import { UNKNOWN } from '../../../../protocol/restoreCause.ts';
import { blamesBackup } from '../backup/catalog/failedRestores.ts';
import { timeOf, timeText } from '../backup/catalog/restorePoints.ts';
import {
  type Candidate,
  cloneShape,
  latestTargetOf,
  reachOf,
  selectBackup,
} from '../backup/catalog/selection.ts';
import { cloneSeries, specForBackup } from '../restore/cloneSpec.ts';
import { needsAllFiles } from './allFiles.ts';

/** The scratch database may share a disk with production members, so a drill never takes the last of it. */
const DISK_RESERVE: Bytes = 2 * GIB;
/** Restored data, indexes and oplog, relative to the compressed backup. */
const DISK_FACTOR = 3;
/** Beside a snapshot's files: the replayed oplog, and the empty database that they replace. */
const SNAPSHOT_MARGIN: Bytes = GIB;

const IDLE_LIMIT: Millis = 6 * HOUR;

interface Database {
  readonly uid: string;
  readonly createdAt: Millis;
  readonly deleting: boolean;
  readonly spec: MongoDBSpec;
  readonly status: Partial<MongoDBStatus>;
}

export interface DrillInput {
  readonly now: Millis;
  readonly uid: string;
  readonly createdAt: Millis;
  readonly deleting: boolean;
  readonly spec: RestoreDrill['spec'];
  readonly status: DrillStatus;
  readonly source: Database | null;
  /** Only a database that this drill created. */
  readonly scratch: Database | null;
  /** The status of the Restore that fills it. */
  readonly restore: Partial<NonNullable<Restore['status']>>;
  /**
   * The backups to choose from. `isAbandoned` means that a restore or an undo has since replaced the
   * data, so a restore to now would not use it.
   */
  readonly backups: readonly (Candidate & { readonly type?: string; readonly isAbandoned?: boolean })[];
  /** The finished drills that name the same database, oldest first. */
  readonly earlier: readonly DrillStatus[];
  /** An earlier unfinished drill of the same database. */
  readonly ahead: string | null;
  /** A restore or a repair of the database that goes before this drill, because a schedule has created the drill. */
  readonly yieldsTo?: string | undefined;
  /** Connected hosts that can restore. */
  readonly hosts: readonly Pick<HostFacts, 'name' | 'diskFreeBytes'>[];
}

export type DrillAction =
  | { readonly kind: 'report'; readonly status: DrillStatus }
  | {
      readonly kind: 'createScratch';
      readonly name: string;
      readonly spec: Readonly<Record<string, unknown>>;
    }
  | {
      readonly kind: 'check';
      readonly host: string;
      readonly serviceId: string;
      readonly command: CheckDataCommand;
    }
  | { readonly kind: 'deleteScratch' }
  | { readonly kind: 'requeue' | 'finish'; readonly status: DrillStatus };

export const hasEnded = ({ state }: DrillStatus): boolean => state === 'Succeeded' || state === 'Failed';

/** The operator creates and deletes such a database. */
const inPods = (database: Database | null): boolean => database?.spec.kubernetes !== undefined;

const report = ({ status }: DrillInput, change: DrillStatus): DrillAction => ({
  kind: 'report',
  status: { ...status, ...change },
});

/** Fixes the result and begins the cleanup. */
export const concluded = ({ status, source, now }: DrillInput, result: DrillStatus): DrillStatus => ({
  sourceUid: source?.uid,
  ...status,
  ...result,
  state: 'Running',
  stage: 'CleaningUp',
  scratchSpec: undefined,
  message: 'deleting the scratch database',
  checkedAt: timeText(now),
});

const fail = (input: DrillInput, failure: string): DrillAction =>
  report(input, concluded(input, { failure }));

/** Rounded, so that the status does not change with every poll. */
const progressed = ({ now }: DrillInput): DrillStatus => ({ progressAt: timeText(now - (now % MINUTE)) });

/**
 * Makes a drill give way to a restore or a repair, from which the scratch database takes disk space,
 * memory and the link to the storage.
 */
function giveWay(input: DrillInput, request: string): DrillAction {
  const requeuedAt = progressed(input).progressAt;
  return input.status.scratch === undefined
    ? report(input, { requeuedAt, state: 'Waiting', message: `waiting for ${request}` })
    : report(input, {
        requeuedAt,
        stage: 'CleaningUp',
        scratchSpec: undefined,
        message: `making way for ${request}`,
      });
}

function overdue({ spec, status, createdAt, now }: DrillInput): string | null {
  const queuedAt = Math.max(createdAt, timeOf(status.requeuedAt));
  const doing = status.message ?? 'not started';
  const idle = now - Math.max(queuedAt, timeOf(status.progressAt));
  if (spec.timeLimit === AUTO_LIMIT)
    return idle > IDLE_LIMIT ? `made no progress for ${formatDuration(IDLE_LIMIT)}: ${doing}` : null;
  const limit = parseDuration(spec.timeLimit);
  return limit.ok && now - queuedAt > limit.value
    ? `exceeded the time limit of ${spec.timeLimit}: ${doing}; with timeLimit: auto, a drill continues while it makes progress`
    : null;
}

export function planDrill(input: DrillInput): DrillAction {
  const { status, scratch } = input;
  if (input.deleting || status.stage === 'CleaningUp') return cleanUp(input);
  if (input.yieldsTo !== undefined) return giveWay(input, input.yieldsTo);
  const late = overdue(input);
  if (late !== null) return fail(input, late);
  if (status.scratch === undefined) return begin(input);
  if (status.stage === 'Creating')
    return scratch === null ? create(input, status.scratch) : report(input, { stage: 'Restoring' });
  if (scratch === null || scratch.deleting)
    return fail(input, `the scratch database ${status.scratch} was deleted`);
  // Validating a damaged file crashes the member, and the check would start again each time.
  if (scratch.status.health?.problems.some(({ cause }) => cause === 'DataDamaged')) {
    const block = scratch.status.blocks?.find(({ reason }) => reason === 'MemberDamaged');
    const failure = `the restored data is damaged: ${block?.message ?? scratch.status.message}`;
    return report(input, concluded(input, { failure, unrestorable: true }));
  }
  const full = input.hosts.find(
    ({ name, diskFreeBytes }) => diskFreeBytes < DISK_RESERVE && hostsOf(scratch).includes(name),
  );
  if (full !== undefined)
    return fail(input, `host ${full.name} has less than ${formatBytes(DISK_RESERVE)} of disk space left`);
  // Another attempt would reach the same limit.
  const limit = scratch.status.problems?.find(({ code }) => code === 'LimitReached');
  if (limit !== undefined) return fail(input, `${limit.message}; ${limit.remedies[0]?.description}`);
  return status.stage === 'Restoring' ? awaitRestore(input, scratch) : check(input, scratch);
}

/** Chooses the backup to test: by default the newest backup, even with a known problem, unless another one leads to later writes. */
const backupToTest: typeof selectBackup = (backups, wanted) => {
  const newest = selectBackup(backups, wanted);
  const furthest = selectBackup(backups, { ...wanted, latest: true });
  // After a recovery, the database's only backup is a continuation.
  const isFurther =
    furthest.ok &&
    (newest.ok ? reachOf(furthest.value) > reachOf(newest.value) : furthest.value.status.continues);
  return isFurther ? furthest : newest;
};

function begin(input: DrillInput): DrillAction {
  const { spec, source, ahead, uid, now } = input;
  if (ahead !== null)
    return report(input, {
      ...progressed(input),
      state: 'Waiting',
      message: `drill ${ahead} is ahead in the queue`,
    });
  const database = spec.mongodbResourceRef.name;
  const backups = input.backups.filter(({ status }) => status.storage === (spec.storage ?? status.storage));
  const wanted = { database, uid: source?.uid, backup: spec.backup, retest: true };
  const current = backups.filter(({ isAbandoned }) => !isAbandoned || spec.backup !== undefined);
  const chosen = backupToTest(current, wanted);
  if (!chosen.ok && backupToTest(backups, wanted).ok)
    return report(input, {
      state: 'Waiting',
      message:
        'waiting for a backup of the data since the last restore; to test earlier data, name its backup',
    });
  if (!chosen.ok) {
    const error = spec.storage ? `${chosen.error} on BackupStorage ${spec.storage}` : chosen.error;
    return fail(input, error);
  }
  const { name, status } = chosen.value;
  return report(input, {
    state: 'Running',
    stage: 'Creating',
    message: 'creating the scratch database',
    backup: name,
    sourceUid: status.source?.uid,
    ...(spec.backup === undefined && {
      pointInTime: status.restorableUntil,
      oplogPosition: latestTargetOf(chosen.value).oplogPosition,
    }),
    ...(status.snapshot && { allFiles: needsAllFiles(chosen.value, input.earlier) }),
    scratch: inPods(source) ? scratchNameInPods(database) : `drill-${uid.replaceAll('-', '').slice(-12)}`,
    startedAt: timeText(now),
  });
}

const hostsOf = (database: Database | null): readonly string[] => [
  ...new Set(
    database?.status.members?.flatMap(({ role, hostName }) => (role === 'router' ? [] : (hostName ?? []))),
  ),
];

function create(input: DrillInput, name: string): DrillAction {
  const { spec, status, source } = input;
  const chosen = selectBackup(input.backups, {
    database: spec.mongodbResourceRef.name,
    backup: status.backup,
  });
  if (!chosen.ok) return fail(input, chosen.error);
  if (source !== null && capabilitiesOf(source.spec).schedulesMembers) {
    if (spec.hosts !== undefined)
      return fail(input, 'spec.hosts is not supported on this platform, which chooses the machines');
    const scratch = scratchSpec(input, chosen.value, null);
    return inPods(source)
      ? report(input, { scratchSpec: scratch, message: `waiting for the operator to create MongoDB ${name}` })
      : { kind: 'createScratch', name, spec: scratch };
  }
  if (status.scratchSpec !== undefined) return fail(input, 'the database was deleted');
  const allowed = spec.hosts ?? hostsOf(source);
  const { snapshot, sizeBytes = 0 } = chosen.value.status;
  const needed =
    (snapshot ? snapshot.restoredBytes + SNAPSHOT_MARGIN : DISK_FACTOR * sizeBytes) + DISK_RESERVE;
  const hosts = input.hosts
    .filter((host) => (allowed.length === 0 || allowed.includes(host.name)) && host.diskFreeBytes >= needed)
    .map((host) => host.name);
  if (hosts.length > 0) return { kind: 'createScratch', name, spec: scratchSpec(input, chosen.value, hosts) };
  return report(input, {
    message: `waiting for a connected host (${allowed.join(', ') || 'any'}) with ${formatBytes(needed)} of free disk space`,
  });
}

/**
 * The spec of the scratch database. It has no `backup`, so it writes no backups or oplog and prunes
 * none. Its clients need a certificate from its own new CA, which no application has.
 */
function scratchSpec(
  { spec, status, source, backups }: DrillInput,
  backup: Candidate,
  hosts: readonly string[] | null,
): Readonly<Record<string, unknown>> {
  const held = { type: backups.find(({ name }) => name === backup.name)?.type, status: backup.status };
  const sharded = cloneShape(backup.status, 1)['type'] === 'ShardedCluster';
  const patch = source?.status.patch;
  const version = patchedVersion(source?.spec.version ?? '', patch?.previous ?? patch?.version);
  const resources = { memory: spec.memory };
  const { pointInTime, oplogPosition } = status;
  const shardStorage =
    source?.spec.type === 'ShardedCluster' ? { storage: largestShardStorage(source.spec) } : {};
  return specForBackup(held, 1, source?.spec, {
    ...(seriesOf(version) === cloneSeries(held) ? { version } : {}),
    ...(source && { platform: source.spec.platform, storage: source.spec.storage }),
    ...(sharded ? { shard: { resources, ...shardStorage } } : { resources }),
    ...(hosts && { placement: { hosts } }),
    security: { authentication: { requireClientTLSAuthentication: true } },
    dataSource: {
      backup: backup.name,
      ...(oplogPosition ? { oplogPosition } : pointInTime && { pointInTime }),
      // Another storage must not pass the test for this one.
      ...(backups.some((other) => other.status.storage !== backup.status.storage) && { fallback: false }),
    },
  });
}

function largestShardStorage(spec: ShardedClusterSpec): ShardedClusterSpec['shard']['storage'] {
  const bytes = (size = spec.shard.storage.size ?? spec.storage.size): number => valueOr(parseBytes(size), 0);
  return (spec.shardOverrides ?? []).reduce(
    (largest, { storage }) => (bytes(storage.size) > bytes(largest.size) ? storage : largest),
    spec.shard.storage,
  );
}

/** After a failure in the oplog, the drill's Restore ends the backup's range instead. */
function failedOnBackup({ restore, status, backups }: DrillInput): boolean {
  const restoreTo = timeOf(backups.find(({ name }) => name === status.backup)?.status.restoreTo);
  return (
    restore.state === 'Failed' &&
    blamesBackup(restore.cause ?? UNKNOWN, timeOf(status.pointInTime), restoreTo)
  );
}

function awaitRestore(input: DrillInput, { status, createdAt }: Database): DrillAction {
  const ready = status.conditions?.find(({ type }) => type === 'Ready');
  // The scratch database's own message advises deleting "this database", which must not show in the source's status.
  if (input.restore.phase === 'Failed')
    return report(
      input,
      concluded(input, {
        ...(failedOnBackup(input) && { unrestorable: true }),
        failure: `the restore of ${input.status.backup} did not succeed: ${input.restore.message}`,
      }),
    );
  if (ready?.reason === 'RestoreFailed' || ready?.reason === 'RestoreOutcomeUnknown')
    return report(input, { message: 'waiting for the result of the restore' });
  if (status.phase === 'Failed') return fail(input, `the scratch database failed: ${status.message}`);
  // A running restore has its own limits on the time without progress.
  if (input.restore.state === 'Running')
    return report(input, { ...progressed(input), message: input.restore.message });
  if (status.phase !== 'Ready' || ready?.status !== 'True')
    return report(input, { message: status.now ?? status.message ?? input.status.message });
  const recoveryMillis = Date.parse(ready.lastTransitionTime) - createdAt;
  // An agent that does not report it has read all files.
  const { oplogFile = input.status.allFiles === undefined ? undefined : { skippedBytes: 0 } } = input.restore;
  return report(input, {
    stage: 'Validating',
    message: 'validating the collections',
    recoveryMillis,
    ...(oplogFile && { oplogFile }),
    ...(input.restore.replay && { replay: input.restore.replay }),
  });
}

function check(input: DrillInput, scratch: Database): DrillAction {
  const { stage } = input.status;
  const { hostName: host, serviceId } =
    scratch.status.members?.find(({ role }) => role === 'router' || role === 'replica') ?? {};
  if (host === undefined || serviceId === undefined)
    return report(input, { message: 'waiting for a member of the scratch database' });
  const query = stage === 'Querying' ? input.spec.query : undefined;
  const fields = query && { query: { collection: query.collection, filter: query.filter } };
  return {
    kind: 'check',
    host,
    serviceId,
    command: { kind: 'checkData', requestId: `${input.uid}/${stage}`, ...fields },
  };
}

/** A query can fail on a good backup, if the documents did not exist at that time. */
function restoredText({ status, backups }: DrillInput): string {
  const time = status.pointInTime ?? backups.find(({ name }) => name === status.backup)?.status.restoreTo;
  return `the drill restored ${status.backup}${time === undefined ? '' : ` as of ${time}`}`;
}

export function withCheck(
  input: DrillInput,
  { state, message, collections, documents, inconclusive, progress = 0 }: DataCheck,
): DrillStatus {
  const { query } = input.spec;
  if (state === 'running') {
    // A check that keeps starting again makes no progress.
    const checkProgress = collections + progress;
    const further = checkProgress > (input.status.checkProgress ?? -1);
    return { ...input.status, message, ...(further && { checkProgress, ...progressed(input) }) };
  }
  if (state === 'failed')
    return concluded(input, {
      failure: message,
      ...(input.status.stage === 'Validating' && !inconclusive && { unrestorable: true }),
    });
  if (query === undefined) return concluded(input, { collections, documents });
  if (input.status.stage === 'Validating')
    return {
      ...input.status,
      collections,
      documents,
      stage: 'Querying',
      checkProgress: undefined,
      message: `querying ${query.collection}`,
    };
  const failure = `the query matched ${formatCount(documents, 'document')} in ${query.collection}, expected at least ${query.minCount}; ${restoredText(input)}`;
  return concluded(input, { matched: documents, ...(documents < query.minCount ? { failure } : {}) });
}

function cleanUp(input: DrillInput): DrillAction {
  const { scratch, status, now } = input;
  if (scratch?.deleting === false && !inPods(scratch)) return { kind: 'deleteScratch' };
  if (scratch !== null) {
    const detail =
      scratch.status.phase === 'Deleting' ? `: ${scratch.status.now ?? scratch.status.message}` : '';
    return report(input, {
      stage: 'CleaningUp',
      scratchSpec: undefined,
      message: `deleting the scratch database${detail}`,
    });
  }
  if (status.checkedAt === undefined && !input.deleting)
    return {
      kind: 'requeue',
      status: { state: 'Waiting', message: 'waiting to start again', requeuedAt: timeText(now) },
    };
  const failure = status.checkedAt === undefined ? 'cancelled' : status.failure;
  const state = failure === undefined ? 'Succeeded' : 'Failed';
  return {
    kind: 'finish',
    status: {
      ...status,
      state,
      stage: undefined,
      scratchSpec: undefined,
      message: failure ?? successText(status),
      finishedAt: timeText(now),
    },
  };
}

const filesText = ({ skippedBytes }: NonNullable<DrillStatus['oplogFile']>): string =>
  skippedBytes > 0 ? ", without the oplog's file" : ', reading all files';

const successText = ({
  backup,
  recoveryMillis = 0,
  collections = 0,
  documents = 0,
  matched,
  oplogFile,
}: DrillStatus): string =>
  [
    `restored ${backup} in ${formatDuration(recoveryMillis)}${oplogFile ? filesText(oplogFile) : ''}`,
    `validated ${formatCount(collections, 'collection')} with ${formatCount(documents, 'document')}`,
    ...(matched === undefined ? [] : [`the query matched ${matched}`]),
  ].join('; ');
