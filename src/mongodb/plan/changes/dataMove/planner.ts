/** Starts the copy of a MoveData operation, and deletes a copy that no operation needs. */

import type { Plan } from '../../core/decisions.ts';
import { withJobSteps } from '../../core/jobQueue.ts';
import { runningWork } from '../../core/operations/running.ts';
import { actOn, backingOff, type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { reportOf } from './operation.ts';

export const planDataMove: Planner = (input) => {
  const operation = runningWork(input.state, 'MoveData');
  if (operation === undefined) return null;
  const [member = ''] = operation.members;
  const { directory, sentAt } = operation.work;
  const report = reportOf(input, operation);
  if (report === undefined && sentAt === undefined) {
    const step = { kind: 'copyVolume', member, id: operation.uid, directory } as const;
    const copy = actOn(member, 'Moving', step, `copy the data to ${directory} while the member runs`);
    return verdict([backingOff(input, 'copyVolume', member) ?? copy]);
  }
  const { state = 'copying', percent = 0 } = report ?? {};
  if (state !== 'copying' && state !== 'switching') return null;
  const what = state === 'copying' ? 'is copying its data' : 'is stopped, and is copying its last changes';
  return verdict([wait('CopyingVolume', `${member} ${what} to ${directory}: ${percent} %`, member)]);
};

export function planCopyDiscard(input: PlannerInput, others: Plan): Plan {
  const wanted = runningWork(input.state, 'MoveData')?.uid;
  const steps = input.all.flatMap(({ member, facts }) => {
    const { id = '', state } = facts?.dataMove ?? {};
    const isUnwanted = (state === 'copying' || state === 'copied') && id !== wanted;
    return isUnwanted ? ({ kind: 'discardVolumeCopy', member: member.name, id } as const) : [];
  });
  if (steps.length === 0) return others;
  return withJobSteps(input, others, { because: 'Moving', detail: 'delete the copy of a volume' }, steps);
}
