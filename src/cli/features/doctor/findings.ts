/** The findings of `belay doctor` about maintenance tasks, hosts and databases. */

import type { TaskRow } from '../../../api/maintenance.ts';
import type { ApiList, ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { blocker, type Finding, passed, warning } from '../../../base/findings.ts';
import { formatDuration, formatList, HOUR, type Millis } from '../../../base/units.ts';
import { needsAttention, nextSteps, nextStepText, summarize } from '../../../model/display/summary.ts';
import { manualUpdate } from '../../../model/mongodb/patchVersions.ts';
import { AGENT_TOO_OLD } from '../../../protocol/agentVersion.ts';
import { CLOCK_WRONG } from '../../../protocol/clocks.ts';
import { DUPLICATE_HOST } from '../../../protocol/serving.ts';
import { statusOf } from '../../core/display/status.ts';
import { inLine } from '../../core/output.ts';
import { actionNames, namesText, staleText, waiting } from '../maintenance/display.ts';

/** A task that has been pending this long probably needs intervention. */
const LONG_WAIT: Millis = HOUR;

/** One finding for all held locks, and a warning for each task that needs attention. */
export function taskFindings(tasks: readonly TaskRow[], now: Millis): readonly Finding[] {
  const warnings = tasks.flatMap((task) => warningFor(task, now) ?? []);
  const holding = tasks.filter((task) => heldOf(task).length > 0);
  if (holding.length === 0) return warnings;
  return [passed('maintenance', `locked: ${holding.map(holdingText).join('; ')}`), ...warnings];
}

/** Null if the task needs no attention. */
function warningFor(task: TaskRow, now: Millis): Finding | null {
  const { name } = task;
  const drop = `delete the task: ${belay(null, 'maintenance', 'drop', name)}`;
  if (task.stale) return warning('maintenance', staleText(task));
  const overdue = overdueOf(task, now);
  if (overdue.length > 0) {
    const message = `task ${name} (owner ${task.owner}) has locked ${actionNames(overdue)} for longer than requested, and the lock does not expire`;
    const fix = `when the work is done: ${belay(null, 'maintenance', 'complete', name)}`;
    return warning('maintenance', message, fix);
  }
  const [first] = waiting(task).filter((action) => action.message !== '');
  const age = ageOf(task, now);
  // A task that holds a lock is making progress.
  if (first === undefined || age < LONG_WAIT || heldOf(task).length > 0) return null;
  const message = `task ${name} (owner ${task.owner}) was created ${formatDuration(age)} ago and is waiting for ${actionNames(waiting(task))}: ${first.message}`;
  const fix = `see why it is pending: ${belay(null, 'maintenance', 'get', name)}; or ${drop}`;
  return warning('maintenance', message, fix);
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

/** Whether a Host's finding says that its agent is refused as too old. */
export const isRefusal = ({ code }: { readonly code: string }): boolean => code === AGENT_TOO_OLD;

/** One finding for each distinct warning of the connected hosts, and for each refused agent. */
export function hostFindings({ items }: ApiList<ApiObject<'Host'>>): readonly Finding[] {
  const warnings = items.flatMap(({ metadata, status }) => {
    const { connected, findings = [] } = status ?? {};
    return findings
      .filter((each) => connected || isRefusal(each) || each.code === DUPLICATE_HOST)
      .map((each) => ({ ...each, host: metadata.name }));
  });
  return [...Map.groupBy(warnings, ({ message }) => message).values()].map((same) => {
    const { code, message, fix } = same[0]!;
    if (isRefusal({ code }) || code === DUPLICATE_HOST) return blocker('agent', message, fix);
    if (code === CLOCK_WRONG) return blocker('clock', message, fix);
    const hosts = namesText(same.map(({ host }) => host));
    const about = code === 'StartupWarning' ? 'mongod' : 'host';
    return (code === 'PublicRoutes' ? blocker : warning)(about, `${hosts}: ${message}`, fix);
  });
}

/** Only warnings, so that a database does not affect the exit code of `belay doctor`. */
export const databaseFindings = (databases: readonly ApiObject[]): readonly Finding[] =>
  databases.flatMap((database): readonly Finding[] => {
    const { namespace, name } = database.metadata;
    const { label, message } = summarize(database);
    if (!needsAttention(label)) return [];
    const describe = belay(namespace, 'describe', 'mongodb', name);
    const [first] = nextSteps(database);
    const fix = first === undefined ? describe : `${inLine(nextStepText(first))}; details: ${describe}`;
    return [warning('database', `${namespace}/${name} is ${label}: ${inLine(message)}`, fix)];
  });

/** One warning for each release, because a whole fleet may be behind it. */
export function updateFindings(databases: readonly ApiObject[]): readonly Finding[] {
  const byRelease = Map.groupBy(databases, (database) => manualUpdate(statusOf(database)));
  return [...byRelease].flatMap(([version, behind]): readonly Finding[] => {
    if (version === undefined) return [];
    const names = behind.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
    const message = `the patch release ${version} can be installed for ${formatList(names)}`;
    const fix = `read its release notes, set spec.version to ${version}, and preview the restarts with belay plan`;
    return [warning('version', message, fix)];
  });
}

/** One finding for each database with undeclared users. Only a new administrator is a warning. */
export const userFindings = (databases: readonly ApiObject[]): readonly Finding[] =>
  databases.flatMap((database): readonly Finding[] => {
    const { namespace, name } = database.metadata;
    const { undeclaredUsers, problems = [] } = statusOf(database);
    if (undeclaredUsers === undefined) return [];
    const message = inLine(
      `${namespace}/${name} has users that no MongoDBUser declares: ${formatList(undeclaredUsers)}`,
    );
    return problems.some(({ code }) => code === 'NewAdministrator')
      ? [warning('users', `${message}; there is a new administrator among them`, belay(namespace, 'access'))]
      : [passed('users', message)];
  });
