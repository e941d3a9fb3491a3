/** Has a running database archive its latest writes, so that a restore of the latest data misses none. */

import { monotonicNow, pause } from '../../base/clock.ts';
import { formatPosition, parsePosition, timestampOf } from '../../base/oplogPosition.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { MemberRef } from '../../channel/agents.ts';
import type { StoredObject } from '../../engine/store.ts';
import { type BackupObject, databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { LaterWrites } from '../../mongodb/plan/losses/restore.ts';
import { endPointOf, startPointOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { archivesIn } from '../../protocol/archive.ts';
import { bounded } from '../../system/clock.ts';
import { AgentMonitor } from '../core/agentMonitor.ts';
import type { ApiDeps } from '../deps.ts';

/** How long one request waits for an upload. It is less than the clients' time limit for a request. */
export const UPLOAD_WAIT: Millis = 15 * SECOND;
const POLL_INTERVAL: Millis = SECOND / 2;

const timestampAt = (position: string): bigint => timestampOf(parsePosition(position) ?? { time: 0 });

const greatest = (timestamps: readonly bigint[]): bigint =>
  timestamps.toSorted((a, b) => Number(a - b)).at(-1) ?? 0n;

/** The first timestamp that the backup cannot restore. */
const limitOf = ({ status }: BackupObject): bigint =>
  greatest([startPointOf(status ?? {}), endPointOf(status ?? {})].map(timestampOf));

/** A member that knows the latest writes of its replica set. */
interface Witness extends MemberRef {
  readonly replicaSet: string | undefined;
  /** Its uploads extend the backup's range. A new primary counts, because it takes over unless the storage fails. */
  readonly uploads: boolean;
  readonly isFailing: boolean;
}

/** The primaries, and the members that upload to the backup's storage. */
function witnessesOf(
  { agents }: ApiDeps,
  database: StoredObject<'MongoDB'>,
  backup: BackupObject,
): readonly Witness[] {
  const { destination, rangeEndReason } = backup.status ?? {};
  return (database.status?.members ?? []).flatMap(({ hostName: host, serviceId, replicaSet }) => {
    if (!host || !serviceId || !agents.host(host)?.connected) return [];
    const facts = agents.member({ host, serviceId })?.facts;
    const archive = archivesIn(facts?.backup).find(
      ({ location, state }) => location === destination && state !== 'stopped',
    );
    const isPrimary = facts?.database?.kind === 'reachable' && facts.database.writablePrimary;
    const isActive = archive?.state === 'active';
    if (!isPrimary && !isActive) return [];
    const isFailing = archive?.error !== undefined;
    const uploads = rangeEndReason === undefined && (isActive || (archive !== undefined && !isFailing));
    return { host, serviceId, replicaSet, uploads, isFailing };
  });
}

/** What is known about the later writes without asking a member. */
export function unwitnessed({ agents, informer }: ApiDeps, { status }: StoredObject<'MongoDB'>): LaterWrites {
  if (status?.phase === 'Suspended')
    return status.problems?.some(({ code }) => code === 'LastUploadFailed') ? 'unarchived' : 'stopped';
  const mayRun = (status?.members ?? []).some(({ hostName: host, serviceId }) => {
    if (!host || !serviceId) return false;
    if (agents.host(host)?.connected)
      return agents.member({ host, serviceId })?.facts.database?.kind === 'reachable';
    return informer.get({ kind: 'Host', namespace: 'default', name: host })?.spec.lost !== true;
  });
  return mayRun ? 'unknown' : 'stopped';
}

/** Begins an upload on each uploader. Returns the timestamp that the archive must pass, or 0 if it lacks no write. */
async function requestUploads(
  deps: ApiDeps,
  backup: BackupObject,
  witnesses: readonly Witness[],
): Promise<bigint> {
  const monitor = new AgentMonitor(deps.agents);
  const [location, from] = [backup.status?.destination ?? '', formatPosition(limitOf(backup))];
  const answers = witnesses.map(async ({ host, serviceId }) => {
    const { until } = await monitor.ask(host, { kind: 'unarchivedWrites', serviceId, location, from });
    return timestampAt(until ?? '');
  });
  return greatest(await bounded(deps.clock, Promise.all(answers)));
}

export interface Upload {
  readonly backup: BackupObject;
  readonly later: LaterWrites;
  /** The position that the range must pass, once it is known. */
  readonly until?: string | undefined;
}

/**
 * Waits while members upload, until the backup's range has passed `until`, which defaults to the last write before this call.
 * A dry run waits for nothing, and expects a working upload to succeed.
 */
export async function awaitUpload(
  deps: ApiDeps,
  first: BackupObject,
  { until, dryRun }: { readonly until?: string | undefined; readonly dryRun?: boolean } = {},
): Promise<Upload> {
  const { clock, store, informer } = deps;
  const deadline = monotonicNow(clock) + UPLOAD_WAIT;
  let lastWrite = until === undefined ? undefined : timestampAt(until);
  for (let backup = first; ; backup = (await store.get({ ...first.metadata, kind: 'Backup' })) ?? backup) {
    const { continuous, source, replicaSets = [] } = backup.status ?? {};
    const hasArrived = (): boolean => lastWrite !== undefined && limitOf(backup) > lastWrite;
    const database = informer.get(databaseKeyOf(backup));
    if (hasArrived() || !database || database.metadata.uid !== source?.uid) return { backup, later: 'none' };
    const witnesses = continuous ? witnessesOf(deps, database, backup) : [];
    const inEachSet = (some: readonly Witness[]): boolean =>
      some.length > 0 && replicaSets.every((set) => some.some(({ replicaSet }) => replicaSet === set));
    if (!inEachSet(witnesses)) return { backup, later: unwitnessed(deps, database) };
    const answer = await requestUploads(deps, backup, witnesses).catch(() => undefined);
    // Only the first answer counts, because the application may keep writing.
    lastWrite ??= answer;
    if (hasArrived()) return { backup, later: 'none' };
    const uploaders = witnesses.filter(({ uploads, isFailing }) => uploads && !(dryRun && isFailing));
    if (!inEachSet(uploaders)) return { backup, later: lastWrite === undefined ? 'unknown' : 'unarchived' };
    if (dryRun) return { backup, later: 'none' };
    if (monotonicNow(clock) >= deadline)
      return { backup, later: 'uploading', until: lastWrite ? formatPosition(lastWrite) : undefined };
    await pause(clock, POLL_INTERVAL);
  }
}
