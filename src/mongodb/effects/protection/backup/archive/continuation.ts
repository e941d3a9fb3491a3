/** Writes a continuation to a storage, and creates its Backup. */

import { asBelayError, check } from '../../../../../base/error.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import { directoryNameOf } from '../../../../../protocol/backupDirectory.ts';
import { snapshotBackup } from '../../../../../protocol/backupInfo.ts';
import { continuationName, type HistoryLink, historyLink } from '../../../../../protocol/continuation.ts';
import type { CommandOf } from '../../../../../protocol/goalConfig.ts';
import { storageLocation } from '../../../../../protocol/storage.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import { setsForkedIn } from '../../../../plan/core/activity/forks.ts';
import type { StepOf } from '../../../../plan/core/decisions.ts';
import {
  continuationMetadata,
  RESTORE_SCHEDULE,
} from '../../../../plan/protection/backup/archive/continuation.ts';
import { discoveredBackups, ownBackup } from '../../../../plan/protection/backup/catalog/discovery.ts';
import { hasOnlyOplog } from '../../../../plan/protection/backup/catalog/otherArchives.ts';
import { backupName } from '../../../../plan/protection/backup/catalog/schedules.ts';
import { scheduleOn } from '../../../../plan/protection/backup/desired.ts';
import { backupState, managedUsersOf } from '../../../../plan/protection/backup/state.ts';
import type { DataOrigin } from '../../../../plan/protection/backup/types.ts';
import { run } from '../../../core/commands.ts';
import type { Effect } from '../../../core/effect.ts';
import { done, failed, member, type Work } from '../../../core/work.ts';
import { backupsInFolder, createBackup } from '../catalog/laterBackups.ts';
import type { BackupObject } from '../catalog/objects.ts';
import { repositoryOf } from '../snapshots/jobs.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';

async function writeContinuation(
  work: Work,
  { storage, primaries }: StepOf<'recordContinuation'>,
): Promise<Effect> {
  const { storages, desired, state, clock } = work;
  const { origin } = backupState(state);
  check(origin !== undefined, 'backup', 'a continuation needs an origin');
  const [prefix, hosts, now] = [state.backupPrefix, storageHosts({ state }), clock.now()];
  const isRecorded = ({ status }: BackupObject): boolean =>
    storedNameOf(status ?? {}) === continuationName(origin.forkId ?? origin.epoch);
  if (backupsInFolder(work, storage).some(isRecorded)) return done();

  const isFork = origin.forkId !== undefined;
  const forkOn = (via: string): Pick<CommandOf<'linkHistory'>, 'fork'> => {
    const { last } = setsForkedIn(state, origin.prefix)[member(work, via).replicaSet] ?? {};
    return isFork ? { fork: { ...(last && { last }) } } : {};
  };
  const repository = await repositoryOf(work, storage);
  const returnsTo = origin.backup === undefined && { returnsTo: directoryNameOf(origin.prefix) };
  const replies = await Promise.all(
    primaries.map(
      async (via) =>
        [
          via,
          await run(work, via, { kind: 'linkHistory', ...repository, ...returnsTo, ...forkOn(via) }),
        ] as const,
    ),
  );
  const links = new Map<string, HistoryLink>();
  for (const [via, reply] of replies) {
    if (reply.kind !== 'done') return failed('Refused', `${via}: ${reply.message}`);
    const { link, obstacle } = reply.result;
    if (link === undefined) return done({ obstacle: String(obstacle) });
    links.set(member(work, via).replicaSet, historyLink.parse(link));
  }

  const name = backupName(
    work,
    scheduleOn(RESTORE_SCHEDULE, storage === desired.backup?.storage ? undefined : storage),
    now,
  );
  const source = {
    uid: desired.uid,
    origin: {
      name,
      managedUsers: managedUsersOf(state),
      ...(desired.protection && { protection: desired.protection }),
    },
  };
  const metadata = continuationMetadata({
    origin,
    listed: await usableBackups(work, storage, origin),
    links,
    prefix,
    source,
    version: member(work, primaries[0] ?? '').deployedVersion ?? undefined,
    now,
  });
  if (metadata === null)
    return done({
      obstacle: `no snapshot and archive on BackupStorage ${storage} lead to the ${isFork ? "survivors'" : 'restored'} data`,
    });
  succeeded(await storages.run({ kind: 'continuation', storage: repository.storage, metadata }, hosts));

  const folder = { prefix, backups: [snapshotBackup(metadata)], ranges: [] };
  for (const found of discoveredBackups(storage, storageLocation(repository.storage), folder)) {
    const { spec, status } = ownBackup(found, desired, hosts);
    await createBackup(work, name, { ...spec, schedule: RESTORE_SCHEDULE }, status);
  }
  return done();
}

/**
 * Lists a directory without the backups that are known to be unusable. The storage does not know what
 * proofs, drills and restores have found.
 */
async function usableBackups(
  work: Work,
  name: string,
  { prefix, backup }: DataOrigin,
): Promise<StoredBackups | undefined> {
  const storage = await work.storages.resolve(work.desired.namespace, name, prefix);
  const [listed] = succeeded(
    await work.storages.run({ kind: 'list', storage }, storageHosts({ state: work.state })),
  ).found;
  const unusable = backupsInFolder(work, name, prefix)
    .filter(({ metadata, status }) => metadata.deletionTimestamp !== null || hasOnlyOplog(status ?? {}))
    .map(({ status }) => storedNameOf(status ?? {}));
  return (
    listed && {
      ...listed,
      backups: listed.backups.filter((each) => each.name === backup || !unusable.includes(each.name)),
    }
  );
}

/** Writes a continuation. No failure is final, because the storage can change without Belay noticing. */
export const recordContinuation = (work: Work, step: StepOf<'recordContinuation'>): Promise<Effect> =>
  writeContinuation(work, step).catch((error: unknown) => {
    const { code, message } = asBelayError(error);
    return failed(code, message);
  });
