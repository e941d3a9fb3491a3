/** Finds the backups that a database's name had before it began. They may be known only to the storage. */
import type { StepOf } from '../../../../plan/core/decisions.ts';
import { discoveredBackups } from '../../../../plan/protection/backup/catalog/discovery.ts';
import {
  byReach,
  type Candidate,
  hasOplog,
  reachOf,
} from '../../../../plan/protection/backup/catalog/selection.ts';
import { latestHistories } from '../../../../plan/protection/backup/catalog/storageSource.ts';
import type { RecoveryPoint } from '../../../../plan/protection/backup/types.ts';
import type { Effect } from '../../../core/effect.ts';
import { done, type Work } from '../../../core/work.ts';
import { candidateOf, importBackup, type ListedBackup, listFolders, withObjects } from './imports.ts';
import { backupsAmong } from './objects.ts';

/** Keeps the status short for a database without volumes, which starts empty again and again. */
const MAX_OFFERED = 4;

export async function findEarlierData(work: Work, { storages }: StepOf<'findEarlierData'>): Promise<Effect> {
  const listed = await Promise.all(storages.map((name) => earlierBackups(work, name)));
  const kept = listed.flat().filter(({ existing }) => !existing?.metadata.deletionTimestamp);
  const source = work.state.earlierData?.source?.directory;
  const histories = latestHistories(kept.map(candidateOf), work.desired.namespace);
  if (histories.some(({ directory }) => directory === source)) return done();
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

/** The one that reaches furthest. A backup with a problem is the last resort. */
function bestOf<T extends Candidate>(backups: readonly T[]): T | undefined {
  const sorted = backups.toSorted(byReach);
  return sorted.findLast(({ status }) => status.problem === undefined) ?? sorted.at(-1);
}

async function earlierBackups(work: Work, name: string): Promise<readonly ListedBackup[]> {
  const { backupIndex, desired, state } = work;
  const { namespace } = desired;
  const backups = (await listFolders(work, name, `${namespace}/${desired.name}-`))
    .flatMap((folder) => discoveredBackups(name, folder.destination, folder))
    .filter(({ status }) => status.source?.name === desired.name && status.prefix !== state.backupPrefix);
  return withObjects(backups, namespace, backupsAmong(backupIndex.usersOf({ namespace, name })));
}
