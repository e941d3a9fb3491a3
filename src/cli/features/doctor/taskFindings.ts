/** The findings of `belay doctor` about maintenance tasks. */

import type { TaskRow } from '../../../api/maintenance.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatDuration, HOUR, type Millis } from '../../../base/units.ts';
import { actionNames, staleText, waiting } from '../maintenance/display.ts';

export interface Finding {
  readonly level: 'ok' | 'warning' | 'problem';
  readonly about: string;
  readonly message: string;
  readonly fix?: string;
}

/** A task that has been pending this long probably needs intervention. */
const LONG_WAIT: Millis = HOUR;

const about = 'maintenance';

/** One finding for all held locks, and a warning for each task that needs attention. */
export function taskFindings(tasks: readonly TaskRow[], now: Millis): readonly Finding[] {
  const warnings = tasks.flatMap((task) => warningFor(task, now) ?? []);
  const holding = tasks.filter((task) => heldOf(task).length > 0);
  if (holding.length === 0) return warnings;
  const message = `locked: ${holding.map(holdingText).join('; ')}`;
  return [{ level: 'ok', about, message }, ...warnings];
}

/** Null if the task needs no attention. */
function warningFor(task: TaskRow, now: Millis): Finding | null {
  const { name } = task;
  const drop = `delete the task: ${belay(null, 'maintenance', 'drop', name)}`;
  if (task.stale) return { level: 'warning', about, message: staleText(task) };
  const overdue = overdueOf(task, now);
  if (overdue.length > 0) {
    const message = `task ${name} (owner ${task.owner}) has locked ${actionNames(overdue)} for longer than requested, and the lock does not expire`;
    return {
      level: 'warning',
      about,
      message,
      fix: `when the work is done: ${belay(null, 'maintenance', 'complete', name)}`,
    };
  }
  const [first] = waiting(task).filter((action) => action.message !== '');
  const age = ageOf(task, now);
  // A task that holds a lock is making progress.
  if (first === undefined || age < LONG_WAIT || heldOf(task).length > 0) return null;
  const message = `task ${name} (owner ${task.owner}) was created ${formatDuration(age)} ago and is waiting for ${actionNames(waiting(task))}: ${first.message}`;
  return {
    level: 'warning',
    about,
    message,
    fix: `see why it is pending: ${belay(null, 'maintenance', 'get', name)}; or ${drop}`,
  };
}

const heldOf = ({ groups }: TaskRow): TaskRow['groups'][number] =>
  groups.flat().filter((action) => action.state !== 'pending');

function holdingText(task: TaskRow): string {
  const held = heldOf(task);
  const ends = held.flatMap(({ deadline }) => deadline ?? []).sort();
  const until = ends.length === held.length ? ` until ${ends.at(-1)}` : '';
  return `${actionNames(held)} by task ${task.name} (owner ${task.owner})${until}`;
}

/** Drains and cordons do not expire, so they can outlast their requested duration. */
const overdueOf = (task: TaskRow, now: Millis): TaskRow['groups'][number] =>
  heldOf(task).filter(
    ({ deadline, durationMillis }) => deadline === null && ageOf(task, now) > durationMillis,
  );

const ageOf = ({ createTime }: TaskRow, now: Millis): Millis =>
  createTime === null ? 0 : now - Date.parse(createTime);
