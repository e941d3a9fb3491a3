/** What every method needs of the database's members. */
import { hasTakenOver, isAdoptionAt } from '../../core/activity/adoption.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import type { MemberView } from '../../core/interpret.ts';
import { primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { backedUpSets } from './state.ts';

/** The primary of the replica set or of the config servers. It runs the jobs that are not tied to a member. */
export const backupLeader = ({ all }: PlannerInput): MemberView | null =>
  primaryOf(all.filter(({ member }) => member.role === 'replicaSet' || member.role === 'configServer'));

export function isResharding(input: PlannerInput): boolean {
  const report = backupLeader(input)?.facts?.backup;
  return (report?.inventory ?? report)?.resharding === true;
}

export const starting = (message: string): ProblemDraft => ({ code: 'BackupsStarting', message });

/** Why the members of an adopted replica set are not Belay's to back up. */
export function takeoverObstacle({ state }: PlannerInput): ProblemDraft | null {
  if (isAdoptionAt(state, 'Aborting', 'Aborted'))
    return { code: 'BackupsNotConfigured', message: 'the adoption was aborted' };
  return hasTakenOver(state) ? null : starting("backups begin when Belay's members have taken over");
}

/** Why some replica set has no primary to back up. */
export function primaryObstacle(input: PlannerInput): ProblemDraft | null {
  const { phase, replicaSets } = input.state;
  const sets = backedUpSets(input);
  const isFormed = sets.length === replicaSets.length && sets.every(({ stage }) => stage === 'ready');
  if (phase === 'creating' && !isFormed) return starting('the database is being created');
  const set = sets.find(({ name }) => primaryOf(viewsOfSet(input, name)) === null);
  return set === undefined
    ? null
    : { code: 'BackupsAwaitPrimary', message: `no primary of ${set.name} is known` };
}
