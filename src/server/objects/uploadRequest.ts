/** Has a running database archive its latest writes, so that a restore of the latest data misses none. */

import { monotonicNow, pause } from '../../base/clock.ts';
import { BelayError } from '../../base/error.ts';
import { formatPosition, parsePosition, timestampOf } from '../../base/oplogPosition.ts';
import { formatDuration, type Millis, SECOND } from '../../base/units.ts';
import type { MemberRef } from '../../channel/agents.ts';
import { type BackupObject, databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { endPointOf, startPointOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { archivesIn } from '../../protocol/archive.ts';
import { lacks } from '../../protocol/features.ts';
import { bounded } from '../../system/clock.ts';
import { AgentMonitor } from '../core/agentMonitor.ts';
import type { ApiDeps } from '../deps.ts';

/** Less than the clients' time limit for a request. */
const UPLOAD_LIMIT: Millis = 15 * SECOND;
const POLL_INTERVAL: Millis = SECOND / 2;

const greatest = (timestamps: readonly bigint[]): bigint =>
  timestamps.toSorted((a, b) => Number(a - b)).at(-1) ?? 0n;

/** The first timestamp that the backup cannot restore. */
const limitOf = ({ status }: BackupObject): bigint =>
  greatest([startPointOf(status ?? {}), endPointOf(status ?? {})].map(timestampOf));

/** The members whose uploads extend the backup's range. Empty unless each of its replica sets has one. */
function uploadersOf({ informer, agents }: ApiDeps, backup: BackupObject): readonly MemberRef[] {
  const { continuous, rangeEndReason, destination, source, replicaSets = [] } = backup.status ?? {};
  const database = informer.get(databaseKeyOf(backup));
  if (!continuous || rangeEndReason !== undefined || database?.metadata.uid !== source?.uid) return [];
  const uploaders = (database?.status?.members ?? []).flatMap(({ hostName: host, serviceId, replicaSet }) => {
    if (!host || !serviceId || !agents.host(host)?.connected) return [];
    const facts = agents.member({ host, serviceId })?.facts;
    const archive = archivesIn(facts?.backup).find(({ location }) => location === destination);
    return archive?.state === 'active' && !lacks(facts, 'uploadOnRequest')
      ? { host, serviceId, replicaSet }
      : [];
  });
  return replicaSets.every((set) => uploaders.some(({ replicaSet }) => replicaSet === set)) ? uploaders : [];
}

/**
 * Begins an upload on each uploader, and returns the timestamp that the archive must pass; 0 if it lacks no write. A member that
 * does not answer is left out, because a lost database must be restorable.
 */
async function requestUploads(deps: ApiDeps, backup: BackupObject): Promise<bigint> {
  const monitor = new AgentMonitor(deps.agents);
  const archive = { location: backup.status?.destination ?? '', from: formatPosition(limitOf(backup)) };
  const answers = uploadersOf(deps, backup).map(async ({ host, serviceId }) => {
    const answer = monitor.ask(host, { kind: 'unarchivedWrites', serviceId, ...archive });
    const point = parsePosition((await bounded(deps.clock, answer).catch(() => null))?.until ?? '');
    return point ? timestampOf(point) : 0n;
  });
  return greatest(await Promise.all(answers));
}

/** The backup, once its range has every write that was committed before this call, or has ended. */
export async function withLatestWrites(deps: ApiDeps, first: BackupObject): Promise<BackupObject> {
  const { clock, store } = deps;
  const deadline = monotonicNow(clock) + UPLOAD_LIMIT;
  const wanted = await requestUploads(deps, first);
  for (let backup = first; ; await requestUploads(deps, backup)) {
    if (wanted === 0n) return backup;
    await pause(clock, POLL_INTERVAL);
    backup = (await store.get({ ...first.metadata, kind: 'Backup' })) ?? backup;
    const { rangeEndReason, source, storage, latest } = backup.status ?? {};
    if (limitOf(backup) > wanted || rangeEndReason !== undefined) return backup;
    if (monotonicNow(clock) < deadline) continue;
    const saved = latest ? `the oplog position ${latest.position}` : `the backup ${first.metadata.name}`;
    throw new BelayError(
      'Refused',
      `the latest writes to ${source?.name} have not reached BackupStorage ${storage} within ${formatDuration(UPLOAD_LIMIT)}`,
      { retry: 'later', fix: `try again; to restore without them, specify ${saved}` },
    );
  }
}
