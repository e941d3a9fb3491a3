/** Finds the backups that a database's name had before it began. They may be known only to the storage. */
import type { StepOf } from '../../../../plan/core/decisions.ts';
import { discoveredBackups } from '../../../../plan/protection/backup/catalog/discovery.ts';
import { endPointOf, startPointOf } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import {
  byReach,
  type Candidate,
  hasOplog,
  reachOf,
} from '../../../../plan/protection/backup/catalog/selection.ts';
import { latestHistories } from '../../../../plan/protection/backup/catalog/storageSource.ts';
import type { LaterData, RecoveryPoint } from '../../../../plan/protection/backup/types.ts';
import type { Effect } from '../../../core/effect.ts';
import { done, type Work } from '../../../core/work.ts';
import { candidateOf, importBackup, type ListedBackup, listFolders, withObjects } from './imports.ts';
import { backupsAmong } from './objects.ts';

/** Keeps the status short for a database without volumes, which starts empty again and again. */
const MAX_OFFERED = 4;

export async function findEarlierData(work: Work, { storages }: StepOf<'findEarlierData'>): Promise<Effect> {
  const listed = await Promise.all(storages.map((name) => earlierBackups(work, name)));
  const candidates = listed
    .flat()
    .filter(({ existing }) => !existing?.metadata.deletionTimestamp)
    .map(candidateOf);
  const { source, outdated } = work.state.earlierData ?? {};
  const earlier = candidates.filter(({ status }) => status.prefix !== work.state.backupPrefix);
  const histories = outdated
    ? outdated.directories.map((later) => ({
        ...later,
        backups: candidates.filter((each) => restores(each, later)),
      }))
    : latestHistories(earlier, work.desired.namespace);
  if (histories.some(({ directory }) => directory === source?.directory)) return done();
  const recoveryPoints: RecoveryPoint[] = [];
  for (const { directory, backups } of histories.slice(0, MAX_OFFERED)) {
    const best = bestOf(backups);
    if (best === undefined) continue;
    const object = (await importBackup(work.store, best.listed)) ?? best.listed.existing;
    recoveryPoints.push({
      directory,
      backup: best.name,
      ...(object && { uid: object.metadata.uid }),
      time: reachOf(best),
      replaysOplog: hasOplog(best),
      ...(best.status.latest && { position: best.status.latest.position }),
    });
  }
  return done({ recoveryPoints });
}

/** False for a snapshot of the outdated data, and for one whose range ends before the lost writes. */
function restores({ status }: Candidate, { directory, before = Infinity, reaches = 0 }: LaterData): boolean {
  const start = startPointOf(status).time;
  return status.prefix === directory && start < before && Math.max(start, endPointOf(status).time) >= reaches;
}

/** The one that reaches furthest. A backup with a problem is the last resort. */
function bestOf<T extends Candidate>(backups: readonly T[]): T | undefined {
  const sorted = backups.toSorted(byReach);
  return sorted.findLast(({ status }) => status.problem === undefined) ?? sorted.at(-1);
}

async function earlierBackups(work: Work, name: string): Promise<readonly ListedBackup[]> {
  const { backupIndex, desired } = work;
  const { namespace } = desired;
  const backups = (await listFolders(work, name, `${namespace}/${desired.name}-`))
    .flatMap((folder) => discoveredBackups(name, folder.destination, folder))
    .filter(({ status }) => status.source?.name === desired.name);
  return withObjects(backups, namespace, backupsAmong(backupIndex.usersOf({ namespace, name })));
}
