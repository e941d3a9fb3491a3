/** Request schemas and response bodies of the maintenance routes. */

import { z } from 'zod';
import { BelayError } from '../../../base/error.ts';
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
import {
  AVAILABILITY_MODES,
  isDnsName,
  lineText,
  lockDuration,
  maintenanceTaskSchema,
} from '../../../model/index.ts';
import type { ActionRow, TaskRow } from '../../../protocol/responses.ts';
import type { Json } from '../../http/route.ts';
import type { AffectedMembers } from './affectedMembers.ts';

/** Maximum number of hosts or nodes in the short form. */
const NAMES_LIMIT = 10_000;

const names = (what: string) =>
  z.array(z.string().min(1)).max(NAMES_LIMIT).optional().describe(`${what}, one action each.`);

/** A task in the short form (hosts, nodes) or in groups as a MaintenanceTask document has them. */
export const TASK = z.strictObject({
  name: z
    .string()
    .refine(isDnsName, { error: 'must be a DNS name' })
    .optional()
    .describe('Task id; generated if omitted.'),
  hosts: names('Hosts'),
  nodes: names('Members or nodes'),
  together: z.boolean().default(false).describe('Grant all actions together.'),
  duration: lockDuration().default('5m').describe('Lock duration, from 1s to 30d.'),
  mode: z.enum(AVAILABILITY_MODES).default('strong').describe('How much unavailability is allowed.'),
  priority: z.int().min(-100).max(100).default(0).describe('A smaller number is more urgent.'),
  reason: lineText().max(128).default('').describe('Free-text reason.'),
  owner: lineText().optional().describe('Defaults to the token’s name. Only admins can set another owner.'),
  maxInFlight: z.int().min(0).default(0).describe('Maximum concurrent locks; 0 is unlimited.'),
  stepDown: z.boolean().default(false).describe('Step down primaries before granting their locks.'),
  topology: z.string().optional().describe('Topology the nodes belong to.'),
  compat: z.boolean().optional().describe('Match YDB CMS behaviour.'),
  groups: z.array(z.unknown()).optional().describe('Groups of actions, as in a MaintenanceTask.'),
});
export type TaskRequest = z.infer<typeof TASK>;

export const COMPLETE = z.strictObject({
  ids: z.array(z.string()).optional().describe('Ids of granted actions.'),
  hosts: z.array(z.string()).optional().describe('Select actions by host.'),
  all: z.boolean().default(false).describe('Select all granted actions.'),
});
export const EXTEND = z.strictObject({
  ...COMPLETE.shape,
  duration: lockDuration().describe('New duration from now, from 1s to 30d.'),
});
export const PROGRESS = z.strictObject({
  id: z.string().describe('Drain id.'),
  percent: z.number().min(0).max(100).nullable().describe('Drain progress; null when finished.'),
});
export const SWITCH = z.strictObject({ disabled: z.boolean().describe('Whether new grants are off.') });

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
  const spec = {
    mode,
    priority,
    reason,
    maxInFlight,
    groups,
    ...(stepDown ? { stepDown } : {}),
    ...(topology === undefined ? {} : { topology }),
  };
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
): TaskRow & Json {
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
): ActionRow & Json {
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

export const nodeJson = ({ node, state, holders }: NodeView): Json => ({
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
export const hostJson = (view: HostView, held: Held | null): Json => ({
  host: view.host,
  state: view.state,
  nodes: view.nodes.map(nodeJson),
  holders: view.holders.map((h) => ({ ...h, until: iso(h.until) })),
  held: held === null ? null : { ...held, until: iso(held.until) },
  waiting: view.waiting,
  warnings: view.warnings,
});

/** Converts an unsuccessful result to a BelayError. */
export function throwUnlessDone({
  status,
  issues,
  cause,
}: Pick<TaskReply, 'status' | 'issues' | 'cause'>): void {
  if (status === 'SUCCESS') return;
  const message = issues.join('; ') || status;
  if (status === 'UNAVAILABLE')
    throw new BelayError('MaintenanceDisabled', message, {
      fix: 'retry later, or have an admin run: belay maintenance switch on',
    });
  if (cause === 'NotFound')
    throw new BelayError('NotFound', message, {
      retry: 'never',
      fix: 'list tasks: belay maintenance list',
    });
  if (cause === 'AlreadyExists')
    throw new BelayError('AlreadyExists', message, {
      retry: 'never',
      fix: 'choose another name, or drop the existing task',
    });
  const code = status === 'UNSUPPORTED' ? 'UnsupportedFeature' : 'Invalid';
  throw new BelayError(code, message, { retry: 'never' });
}
