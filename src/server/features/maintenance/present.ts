/** Converts between the bodies of the maintenance routes and the types of the maintenance service. */

import type { ActionRow, HostRow, NodeRow, TaskRequest, TaskRow } from '../../../api/maintenance.ts';
import { BelayError, notFound, permanent } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import {
  type ActionView,
  actionDocument,
  DEFAULT_DURATION,
  forceHelps,
  holdOf,
  refreshDeadline,
  type Scope,
  type TaskReply,
  type TaskSpec,
  taskSpecOf,
} from '../../../maintenance/availability/index.ts';
import type { HostView, NodeView } from '../../../maintenance/service/index.ts';
import type { Holder as Held } from '../../../maintenance/service/ports.ts';
import { maintenanceTaskSchema } from '../../../model/index.ts';

/** Converts a request body for the maintenance service. Throws `Invalid`. */
export function taskFrom(request: TaskRequest, caller: string, dryRun: boolean): TaskSpec {
  const { hosts = [], nodes = [], duration, together } = request;
  const actions = [
    ...hosts.map((host) => ({ scope: { host }, duration })),
    ...nodes.map((node) => ({ scope: { node }, duration })),
  ];
  const short = together ? [{ actions }] : actions.map((action) => ({ actions: [action] }));
  const groups = [...(actions.length === 0 ? [] : short), ...(request.groups ?? [])];
  const { mode, priority, reason, maxInFlight, topology, stepDown } = request;
  const spec = { mode, priority, reason, maxInFlight, groups, stepDown, topology };
  const parsed = maintenanceTaskSchema.shape.spec.safeParse(spec);
  if (!parsed.success) {
    throw new BelayError('Invalid', 'the task is invalid', {
      retry: 'never',
      problems: parsed.error.issues.map(({ path, message }) => ({ path: path.join('.'), message })),
    });
  }
  return taskSpecOf(request.name ?? '', parsed.data, request.owner ?? caller, dryRun);
}

const iso = (at: Millis | null): string | null => (at === null ? null : new Date(at).toISOString());

export function taskJson(
  reply: TaskReply,
  topology: string | undefined,
  carried: (scope: Scope) => AffectedMembers,
): TaskRow {
  const { entry } = reply;
  const hold = entry === null ? null : holdOf(entry);
  return {
    name: reply.uid,
    owner: entry?.owner ?? null,
    holder: hold?.holder ?? null,
    reason: hold?.why ?? entry?.description ?? '',
    mode: entry?.mode ?? null,
    priority: entry?.priority ?? null,
    maxInFlight: entry?.maxInFlight ?? 0,
    stepDown: entry?.stepDown ?? false,
    createTime: iso(reply.createTime),
    lastRefreshTime: iso(reply.lastRefreshTime),
    retryAfter: iso(reply.retryAfter),
    askBy: entry === null || entry.pending.length === 0 ? null : iso(refreshDeadline(entry)),
    stale: entry?.stale === true,
    groups: reply.groups.map((group) => group.map((view) => actionJson(view, topology, carried))),
  };
}

function actionJson(
  view: ActionView,
  topology: string | undefined,
  carried: (scope: Scope) => AffectedMembers,
): ActionRow {
  const { scope, type, duration } = actionDocument(view.action, topology);
  const { members, primaries } = carried(view.action.scope);
  return {
    id: view.id,
    type,
    scope,
    duration,
    durationMillis: view.action.duration ?? DEFAULT_DURATION,
    state: view.status.toLowerCase() as Lowercase<typeof view.status>,
    reason: view.reason ?? 'NotTried',
    message: view.details,
    deadline: iso(view.deadline),
    retryAfter: iso(view.refusal?.retryAt ?? null),
    blockers: view.refusal?.by ?? [],
    // Waiting for the task's own locks is no reason to force it.
    forceHelps: view.refusal !== null && !view.refusal.ownLocks && forceHelps(view.refusal.reason),
    ...(scope.host === undefined ? {} : { members }),
    ...(primaries.length === 0 ? {} : { primaries }),
  };
}

export const nodeJson = ({ node, state, holders }: NodeView): NodeRow => ({
  key: node.key,
  name: node.name,
  ...(node.id === undefined ? {} : { id: node.id }),
  cluster: node.cluster,
  host: node.host,
  kind: node.kind,
  state,
  role: node.role ?? null,
  version: node.version ?? null,
  tenant: node.tenant ?? null,
  startedAt: iso(node.startedAt),
  holders: holders.map((h) => ({ ...h, until: iso(h.until) })),
});

/** `held` is the lock on the whole host. */
export const hostJson = (view: HostView, held: Held | null): HostRow => ({
  host: view.host,
  state: view.state,
  nodes: view.nodes.map(nodeJson),
  holders: view.holders.map((h) => ({ ...h, until: iso(h.until) })),
  held: held === null ? null : { ...held, until: iso(held.until) },
  waiting: view.waiting,
  warnings: view.warnings,
});

/** Converts an unsuccessful result to a BelayError. */
export function throwUnlessDone(reply: Pick<TaskReply, 'status' | 'issues' | 'cause'>): void {
  const { status, issues, cause } = reply;
  if (status === 'SUCCESS') return;
  const message = issues.join('; ') || status;
  if (status === 'UNAVAILABLE')
    throw new BelayError('MaintenanceDisabled', message, {
      fix: 'retry later, or have an admin run: belay maintenance switch on',
    });
  if (cause === 'NotFound') throw notFound(message, 'list tasks: belay maintenance list');
  if (cause === 'AlreadyExists')
    throw permanent('AlreadyExists', message, 'choose another name, or drop the existing task');
  const code = status === 'UNSUPPORTED' ? 'UnsupportedFeature' : 'Invalid';
  throw permanent(code, message);
}

interface AffectedMembers {
  /** With their roles: `orders-0 (PRIMARY)`. */
  readonly members: readonly string[];
  /** Primaries that can step down. */
  readonly primaries: readonly string[];
}

/** Returns a function that lists the members that a maintenance action affects. */
export function affectedMembers(hosts: readonly HostView[]): (scope: Scope) => AffectedMembers {
  const byHost = new Map(hosts.map(({ host, nodes }) => [host, nodes]));
  const byKey = new Map(hosts.flatMap(({ nodes }) => nodes.map((view) => [view.node.key, view] as const)));
  return (scope) => {
    const views = scope.kind === 'host' ? (byHost.get(scope.host) ?? []) : nodeOf(scope, byKey);
    const primaries = views.flatMap(({ node, canStepDown }) => (canStepDown ? [node.name] : []));
    return { members: views.map(memberText), primaries };
  };
}

function nodeOf(scope: Scope, byKey: ReadonlyMap<string, NodeView>): readonly NodeView[] {
  const view = scope.kind === 'node' ? byKey.get(scope.node) : undefined;
  return view === undefined ? [] : [view];
}

const memberText = ({ node }: NodeView): string =>
  node.role === undefined ? node.name : `${node.name} (${node.role})`;
