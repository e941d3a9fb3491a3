/** Deletes a database's backups before its members. */
import type { Decision } from '../decisions.ts';
import { act, backingOff, blocked, type Planner, type Scene, soon, verdict, wait } from '../planner.ts';
import { retryOf } from '../state.ts';
import { backupsOf } from './catalog.ts';
import { pbmGoalsAcknowledged, planPbmGoals } from './goals.ts';
import { backupState } from './state.ts';

const KEEP = 'or delete the database again with --keep-backups';

/** Needs only a host agent, so it also works for a suspended or broken database. */
export const planBackupCleanup: Planner = (scene) => {
  const { desired, state } = scene;
  const [storage] = backupState(state).used;
  if (desired.deleting === null || desired.deleting.keepBackups === true || storage === undefined)
    return null;
  return verdict(planPbmGoals(scene)?.decisions ?? [nextDecision(scene, storage)], true);
};

function nextDecision(scene: Scene, storage: string): Decision {
  const away = scene.all.find(
    ({ member, observed }) => member.activated !== null && observed?.connected !== true,
  );
  if (away !== undefined) {
    const { name, host } = away.member;
    return wait(
      'AgentNotConnected',
      soon(scene),
      `host ${host} is not connected, and ${name} may still write backups`,
      name,
    );
  }
  if (!pbmGoalsAcknowledged(scene))
    return wait(
      'SnapshotNotAcknowledged',
      soon(scene),
      'pbm-agent is stopping before the backups are deleted',
    );
  const needed = backupsOf(scene).find(({ neededBy }) => neededBy !== null);
  if (needed !== undefined)
    return blocked(
      'BackupCleanup',
      'person',
      `${needed.neededBy} needs backup ${needed.name}`,
      `wait for it to finish, ${KEEP}`,
    );
  if (backingOff(scene, 'purgeBackups', storage) === null)
    return act('Deleting', [{ kind: 'purgeBackups', storage }], `delete the backups and oplog on ${storage}`);
  const failure = retryOf(scene.state, 'purgeBackups', storage)?.message;
  return blocked(
    'BackupCleanup',
    'person',
    `the backups on ${storage} could not be deleted: ${failure}`,
    `repair the storage, ${KEEP}`,
  );
}
