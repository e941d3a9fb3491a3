/** Before a database's members stop: archives their last writes, or deletes its backups. */

import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { Decision } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { isArchiving, LAST_UPLOAD_LIMIT, lastUploaders } from './archive/archive.ts';
import { continuedLag } from './archive/coverage.ts';
import { backupsOf } from './catalog/backups.ts';
import { areGoalsAcknowledged, planBackupGoals } from './goals.ts';
import { backupState } from './state.ts';

const KEEP: Remedy = {
  action: 'DeleteDatabase',
  keepBackups: true,
  description: 'delete the database and keep its backups',
};

function heldDeletion(input: PlannerInput): Decision {
  const cause = continuedLag(input)?.message ?? 'the upload failed, or the restorable range has ended';
  return blocked(
    'BackupCleanup',
    `the deletion waits, because the last writes are not archived: ${cause}`,
    manual('repair the storage or the members, and the deletion continues'),
    {
      action: 'DeleteDatabase',
      acceptLoss: 'writes',
      description: 'to lose those writes, repeat the deletion and accept that',
    },
  );
}

/** A member uploads its last writes when its goal no longer has the archive. */
export const planLastUpload: Planner = (input) => {
  const { stoppingSince: since, holdsDeletion } = backupState(input.state).archive ?? {};
  const besideGoals = (decision: Decision) =>
    verdict([...(planBackupGoals(input)?.decisions ?? []), decision], true);
  if (holdsDeletion) return besideGoals(heldDeletion(input));
  if (since === undefined || Math.abs(input.now - since) >= LAST_UPLOAD_LIMIT) return null;
  const name = lastUploaders(input).find(isArchiving)?.member.name;
  if (name === undefined) return null;
  return besideGoals(wait('SnapshotNotAcknowledged', `${name} is archiving its last writes`, name));
};

/** Needs only a host agent, so it also works for a suspended or broken database. */
export const planBackupCleanup: Planner = (input) => {
  const { desired, state } = input;
  const [storage] = backupState(state).used;
  if (desired.deleting === null || desired.deleting.keepBackups === true || storage === undefined)
    return null;
  return verdict(planBackupGoals(input)?.decisions ?? [nextDecision(input, storage)], true);
};

function nextDecision(input: PlannerInput, storage: string): Decision {
  const away = input.all.find(
    ({ member, observed }) => member.activated !== null && observed?.connected !== true,
  );
  if (away !== undefined) {
    const { name, host } = away.member;
    return wait(
      'AgentNotConnected',
      `host ${host} is not connected, and ${name} may still write backups`,
      name,
    );
  }
  if (!areGoalsAcknowledged(input))
    return wait(
      'SnapshotNotAcknowledged',
      'the members are stopping their backup work before the backups are deleted',
    );
  const needed = backupsOf(input).find(({ neededBy }) => neededBy !== null);
  if (needed !== undefined)
    return blocked(
      'BackupCleanup',
      `${needed.neededBy} needs backup ${needed.name}`,
      manual('wait for it to finish'),
      KEEP,
    );
  if (backingOff(input, 'purgeBackups', storage) === null)
    return act('Deleting', [{ kind: 'purgeBackups', storage }], `delete the backups and oplog on ${storage}`);
  const failure = retryOf(input.state, 'purgeBackups', storage);
  return blocked(
    'BackupCleanup',
    `the backups on ${storage} could not be deleted: ${failure?.message}`,
    manual(
      failure?.code === 'AgentNotConnected'
        ? 'start the agent of a host that can reach the storage'
        : 'repair the storage',
    ),
    KEEP,
  );
}
