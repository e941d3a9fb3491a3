/** Text output of the maintenance API's responses. */

import type { ActionRow, HostRow, NodeRow, SwitchRow, TaskRow } from '../../../api/maintenance.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatCount } from '../../../base/units.ts';
import { table } from '../../core/output.ts';

type HolderRow = NonNullable<HostRow['held']>;

// ── one task ────────────────────────────────────────────────────────────────────────────────────────────────────────

export const waiting = (task: TaskRow): readonly ActionRow[] =>
  task.groups.flat().filter((a) => a.state === 'pending');

/** A task and its actions. `details` are printed below its name. */
export function taskLines(task: TaskRow, details: readonly string[], now: number): readonly string[] {
  const actions = task.groups.flat();
  const held = actions.length - waiting(task).length;
  const what = formatCount(actions.length, 'action');
  const how = held === actions.length ? 'granted' : held === 0 ? 'pending' : `${held} granted`;
  return [
    `task ${task.name}   ${what}, ${how}`,
    ...details,
    ...actionLines(task, false, now),
    ...(task.stale ? [staleText(task)] : []),
  ];
}

export const detailsOf = (task: TaskRow): readonly string[] => [
  `owner ${task.owner}`,
  `mode ${task.mode}`,
  `priority ${task.priority ?? 0}`,
  ...(task.maxInFlight ? [`at most ${task.maxInFlight} at a time`] : []),
  ...(task.stepDown === true ? ['primaries step down first'] : []),
  ...(task.reason === '' ? [] : [`reason: ${task.reason}`]),
];

export function nameOf({ scope }: ActionRow): string {
  if (scope.host !== undefined) return scope.host;
  if (scope.node !== undefined) return scope.node;
  const { node, host, id, path } = scope.disk ?? {};
  return path === undefined ? `disk ${id} of ${node}` : `disk ${path} of ${host}`;
}

/** For each action: its members, then its deadline or the reason it is pending and the retry time. */
export function actionLines(task: TaskRow, dry: boolean, now: number): readonly string[] {
  const actions = task.groups.flat();
  const width = Math.max(3, ...actions.map((a) => nameOf(a).length));
  const indent = ' '.repeat(width + 5);
  return actions.flatMap((a) => {
    const start = `  ${nameOf(a).padEnd(width)}   `;
    const [first, ...rest] = [
      ...(a.members?.length ? [a.members.join(', ')] : []),
      ...stateLines(task, a, dry, now),
      ...primaryLines(task, a, dry),
    ];
    return [`${start}${first}`, ...rest.map((line) => `${indent}${line}`)];
  });
}

/** Suggests --step-down, because a planned election is faster than a failover. */
function primaryLines(task: TaskRow, { primaries = [] }: ActionRow, dry: boolean): readonly string[] {
  if (primaries.length === 0 || task.stepDown === true) return [];
  const how = dry
    ? 'create the task'
    : `run ${belay(null, 'maintenance', 'drop', task.name)} and create the task again`;
  const who = `current primary: ${primaries.join(', ')}; stopping it pauses writes until a new primary is elected`;
  return [`${who}; to step it down first, ${how} with --step-down`];
}

function stateLines(task: TaskRow, a: ActionRow, dry: boolean, now: number): readonly string[] {
  if (a.state === 'pending')
    return [a.message === '' ? 'queued' : `pending: ${a.message}`, whenText(task, a, now)];
  if (dry) return ['would be granted'];
  return [a.deadline === null ? 'granted' : `granted until ${a.deadline} as ${a.id}`];
}

function whenText(task: TaskRow, action: ActionRow, now: number): string {
  if (action.reason === STEP_DOWN_REASON) return 'granted after the step-down';
  const at = action.retryAfter ?? task.retryAfter;
  const other =
    task.mode !== 'force' && action.forceHelps ? ', or use --mode force (skips availability checks)' : '';
  if (at !== null && Date.parse(at) <= now)
    return `retry now: ${belay(null, 'maintenance', 'refresh', task.name)}${other}`;
  if (at === null) return `retry when this is resolved${other}`;
  return isKnown(task, action) ? `retry at ${at}${other}` : `no estimate; check again at ${at}${other}`;
}

/** The retry time comes from a lock's deadline, not from the default interval. */
function isKnown(task: TaskRow, action: ActionRow): boolean {
  const tried = waiting(task).filter((a) => a.reason !== 'NotTried' && a.reason !== 'InFlightCap');
  const about = tried.includes(action) ? [action] : tried;
  return about.length === 0 || about.some((a) => a.retryAfter !== null);
}

/** The action waits only for a step-down. */
const STEP_DOWN_REASON = 'PrimaryStepsDown';

/** The delay until the next refresh: the task's retry time, but at most ten seconds. */
export function refreshDelay(task: TaskRow, now: number): number {
  if (waiting(task).some((a) => a.reason === STEP_DOWN_REASON)) return MIN_REFRESH_DELAY;
  const reported = task.retryAfter === null ? Number.POSITIVE_INFINITY : Date.parse(task.retryAfter) - now;
  return Math.max(MIN_REFRESH_DELAY, Math.min(reported, MAX_REFRESH_DELAY));
}
const MIN_REFRESH_DELAY = 500;
const MAX_REFRESH_DELAY = 10_000;

export const staleText = (task: TaskRow): string =>
  `task ${task.name} is stale (last refreshed ${task.lastRefreshTime}) and no longer blocks other tasks; run ${belay(null, 'maintenance', 'refresh', task.name)} or ${belay(null, 'maintenance', 'drop', task.name)}`;

// ── task lists ──────────────────────────────────────────────────────────────────────────────────────────────────────

export function tasksTable(tasks: readonly TaskRow[]): string {
  const headings = ['NAME', 'OWNER', 'MODE', 'PRIORITY', 'GRANTED', 'UNTIL', 'REASON', 'ABOUT'];
  return table(headings, tasks.map(taskRow));
}

function taskRow(task: TaskRow): string[] {
  const actions = task.groups.flat();
  const held = actions.length - waiting(task).length;
  return [
    task.holder == null ? task.name : '–',
    task.holder ?? task.owner ?? '',
    task.mode ?? '',
    String(task.priority ?? 0),
    `${held}/${actions.length}${task.stale ? ' (stale)' : ''}`,
    deadlineOf(task),
    task.reason || '–',
    actionNames(actions),
  ];
}

const deadlineOf = (task: TaskRow): string =>
  task.groups
    .flat()
    .reduce((latest, a) => (a.deadline !== null && a.deadline > latest ? a.deadline : latest), '') || '–';

export const actionNames = (actions: readonly ActionRow[]): string =>
  namesText(actions.map(nameOf).map((n) => (/^\d+$/.test(n) ? `node ${n}` : n)));

/** The first few names, and the number of the others. */
export function namesText(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN;
  return `${names.slice(0, NAMES_SHOWN).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
const NAMES_SHOWN = 5;

// ── hosts and nodes ─────────────────────────────────────────────────────────────────────────────────────────────────

export function nodesTable(items: readonly NodeRow[]): string {
  // The name of a topology node already shows its id.
  const hasMembers = items.some((n) => n.kind === 'member' || n.kind === 'router');
  const rows = items.map((n) => [
    n.host,
    n.name,
    n.cluster,
    n.role ?? n.kind,
    n.state,
    n.version ?? '–',
    ...(hasMembers ? [String(n.id ?? '–')] : []),
    holdersText(n.holders),
  ]);
  return table(
    ['HOST', 'NODE', 'CLUSTER', 'ROLE', 'STATE', 'VERSION', ...(hasMembers ? ['ID'] : []), 'HELD BY'],
    rows,
  );
}

export function hostsTable(items: readonly HostRow[]): string {
  const rows = items.map((h) => [
    h.host,
    h.state,
    String(h.nodes.length),
    holdersText(h.holders),
    h.waiting.map((w) => `${w.task}${w.stale ? ' (stale)' : ''}`).join(', ') || '–',
  ]);
  return table(['HOST', 'STATE', 'NODES', 'HELD BY', 'WAITING'], rows);
}

const holderText = ({ task, owner, until }: HolderRow): string =>
  `${task} (${owner})${until === null ? '' : ` until ${until}`}`;

export const inMaintenance = (holder: HolderRow): string => `in maintenance: ${holderText(holder)}`;

const holdersText = (holders: readonly HolderRow[]): string => holders.map(holderText).join(', ') || '–';

export function offText({ since, by }: SwitchRow): string {
  const who = by ? ` by ${by}` : '';
  return `switched off${who}${since ? ` since ${since}` : ''}: no new locks are granted, including for restarts by Belay`;
}
