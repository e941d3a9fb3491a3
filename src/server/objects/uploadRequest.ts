/** Has a running database archive its latest writes, so that a restore of the latest data misses none. */

import { UPLOAD_WAIT } from '../../api/uploadWait.ts';
import { monotonicNow, pause } from '../../base/clock.ts';
import { formatPosition, parsePosition, timestampOf } from '../../base/oplogPosition.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { MemberRef } from '../../channel/agents.ts';
import { type BackupObject, databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { endPointOf, startPointOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { archivesIn } from '../../protocol/archive.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import { bounded } from '../../system/clock.ts';
import { AgentMonitor } from '../core/agentMonitor.ts';
import type { ApiDeps } from '../deps.ts';

const POLL_INTERVAL: Millis = SECOND / 2;

const timestampAt = (position: string): bigint => timestampOf(parsePosition(position) ?? { time: 0 });

const greatest = (timestamps: readonly bigint[]): bigint =>
  timestamps.toSorted((a, b) => Number(a - b)).at(-1) ?? 0n;

/** The first timestamp that the backup cannot restore. */
const limitOf = ({ status }: BackupObject): bigint =>
  greatest([startPointOf(status ?? {}), endPointOf(status ?? {})].map(timestampOf));

/** Whether the member uploads to this location. A new primary counts, because it takes over unless the storage fails. */
function isUploader(facts: MemberFacts | undefined, location: string | undefined): boolean {
  const archive = archivesIn(facts?.backup).find((each) => each.location === location);
  if (archive === undefined || archive.state === 'stopped') return false;
  const isPrimary = facts?.database?.kind === 'reachable' && facts.database.writablePrimary;
  return archive.state === 'active' || (isPrimary && archive.error === undefined);
}

/** The members whose uploads extend the backup's range. Empty unless each replica set has one, because a lost database must be restorable. */
function uploadersOf({ informer, agents }: ApiDeps, backup: BackupObject): readonly MemberRef[] {
  const { continuous, destination, source, replicaSets = [] } = backup.status ?? {};
  const database = informer.get(databaseKeyOf(backup));
  if (!continuous || database?.metadata.uid !== source?.uid) return [];
  const uploaders = (database?.status?.members ?? []).flatMap(({ hostName: host, serviceId, replicaSet }) => {
    if (!host || !serviceId || !agents.host(host)?.connected) return [];
    return isUploader(agents.member({ host, serviceId })?.facts, destination)
      ? { host, serviceId, replicaSet }
      : [];
  });
  return replicaSets.every((set) => uploaders.some(({ replicaSet }) => replicaSet === set)) ? uploaders : [];
}

/** Begins an upload on each uploader. Returns the timestamp that the archive must pass, or 0 if it lacks no write. */
async function requestUploads(deps: ApiDeps, backup: BackupObject): Promise<bigint> {
  const monitor = new AgentMonitor(deps.agents);
  const [location, from] = [backup.status?.destination ?? '', formatPosition(limitOf(backup))];
  const answers = uploadersOf(deps, backup).map(async ({ host, serviceId }) => {
    const { until } = await monitor.ask(host, { kind: 'unarchivedWrites', serviceId, location, from });
    return timestampAt(until ?? '');
  });
  return greatest(await bounded(deps.clock, Promise.all(answers)));
}

/** Waits until the backup's range has ended or has passed `until`, which defaults to the last write before this call. */
export async function awaitUpload(
  deps: ApiDeps,
  first: BackupObject,
  until?: string,
): Promise<{ backup: BackupObject; done: boolean; until: string | undefined }> {
  const { clock, store } = deps;
  const deadline = monotonicNow(clock) + UPLOAD_WAIT;
  let backup = first;
  let lastWrite = until === undefined ? undefined : timestampAt(until);
  const isDone = (): boolean =>
    backup.status?.rangeEndReason !== undefined ||
    (lastWrite !== undefined && (lastWrite === 0n || limitOf(backup) > lastWrite));
  while (!isDone() && monotonicNow(clock) < deadline) {
    const answer = await requestUploads(deps, backup).catch(() => undefined);
    // Only the first answer counts, because the application may keep writing.
    lastWrite ??= answer;
    if (isDone()) break;
    await pause(clock, POLL_INTERVAL);
    backup = (await store.get({ ...first.metadata, kind: 'Backup' })) ?? backup;
  }
  return { backup, done: isDone(), until: lastWrite ? formatPosition(lastWrite) : undefined };
}
