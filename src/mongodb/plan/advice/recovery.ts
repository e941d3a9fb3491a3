/** Chooses the recovery from damage that loses the least data. */
import type { Remedy } from '../../../model/remedy.ts';
import { goodBackups, restorableUntil, timeOf } from '../backup/catalog.ts';
import { type MemberView, primaryOf } from '../interpret.ts';
import { lostQuorum } from '../membership/quorum.ts';
import type { PlannerInput } from '../planner.ts';
import { isRouter } from '../topology.ts';

const membersOf = ({ all }: PlannerInput, set: string): readonly MemberView[] =>
  all.filter(({ member }) => member.replicaSet === set);

/** A member is rebuilt from its peers if they have a primary. Otherwise its replica set must recover first. */
export function memberRecovery(input: PlannerInput, name: string): readonly Remedy[] {
  const member = input.state.members.find((m) => m.name === name);
  if (member === undefined || input.desired.deleting !== null) return [];
  if (!isRouter(member) && primaryOf(membersOf(input, member.replicaSet)) === null)
    return setRecovery(input, member.replicaSet);
  return [{ action: 'ReplaceMember', member: name, description: `if ${name} cannot recover, replace it` }];
}

export function setRecovery(input: PlannerInput, set: string): readonly Remedy[] {
  const members = membersOf(input, set);
  if (lostQuorum(members) !== null) {
    const description =
      'if the missing members are permanently lost, remove them and discard their unreplicated writes';
    return [{ action: 'ForceReconfig', description }];
  }
  const hadData = input.state.replicaSets.some(({ name, stage }) => name === set && stage === 'ready');
  return hadData && members.every(cannotServeData) ? dataRecovery(input) : [];
}

const cannotServeData = ({ facts, database }: MemberView): boolean =>
  facts?.process.kind === 'exited' || database?.initiated === false;

/** The newest backup, with all the oplog that follows it. */
export function dataRecovery(input: PlannerInput): readonly Remedy[] {
  const backup = goodBackups(input).at(-1);
  if (backup === undefined) {
    const description = 'if there is no backup to restore, delete the database and create it again';
    return [{ action: 'DeleteDatabase', keepBackups: true, description }];
  }
  const until = restorableUntil(input, backup);
  const time = new Date(until ?? timeOf(backup.status.restoreTo)).toISOString().replace('.000Z', 'Z');
  return [
    {
      action: 'RestoreBackup',
      backup: backup.name,
      ...(until === null ? {} : { time }),
      description: `restore the data as of ${time}, which discards later writes`,
    },
  ];
}
