/** Routes for maintenance tasks, nodes, hosts and topology health. */

import type { z } from 'zod';
import { COMPLETE, EXTEND, PROGRESS, SWITCH, TASK, type TaskRequest } from '../../../api/maintenance.ts';
import { belay } from '../../../base/commandLine.ts';
import { BelayError } from '../../../base/error.ts';
import { memberIds, type TaskReply, YDB_BEHAVIOUR } from '../../../maintenance/availability/index.ts';
import type { HostView, MaintenanceService } from '../../../maintenance/service/index.ts';
import { parseDuration, type TopologyHealth, topologyHealthSchema } from '../../../model/index.ts';
import { allows } from '../../../security/grants.ts';
import { visibleNodes } from '../../auth/visibleNodes.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, type Json, jsonBody, query, type Route } from '../../http/route.ts';
import { validateTaskRequest } from '../../objects/maintenanceRequest.ts';
import { affectedMembers } from './affectedMembers.ts';
import { withTaskOutcome } from './endedTask.ts';
import { hostJson, nodeJson, taskFrom, taskJson, throwUnlessDone } from './present.ts';
import { recordHealth } from './topologyHealth.ts';

const TASKS = '/api/v1/maintenance/tasks';
const ONE = `${TASKS}/{name}`;
const TAG = 'maintenance';

export const maintenanceRoutes = (deps: ApiDeps): readonly Route[] => [
  ...[...taskRoutes(deps), ...taskChanges(deps)].map((route) =>
    route.path.startsWith(ONE) ? withTaskOutcome(deps, route) : route,
  ),
  ...inventoryRoutes(deps),
  healthRoute(deps),
];

const nameOf = (call: Call): string => call.identity?.name ?? '';

/** Whether new grants are switched off, and who switched last. */
async function switchJson(maintenance: MaintenanceService) {
  const { disabled, switched } = await maintenance.switchState();
  const since = switched === undefined ? null : new Date(switched.at).toISOString();
  return { disabled, since, by: switched?.by ?? null };
}

function taskRoutes(deps: ApiDeps): readonly Route[] {
  const make = async (call: Call, dryRun: boolean): Promise<Json> => {
    const request = call.body as TaskRequest;
    const spec = taskFrom(request, nameOf(call), dryRun);
    await validateTaskRequest(deps.maintenance, request, spec, call.identity);
    const options = { ignoreSwitch: dryRun, ...(request.compat === true ? { compat: YDB_BEHAVIOUR } : {}) };
    const reply = await deps.maintenance.create(spec, request.topology, options);
    throwUnlessDone(reply);
    noteAudit(call.request, { target: `MaintenanceTask/${reply.uid}` });
    return taskResponse(deps.maintenance, reply, request.topology);
  };
  return [
    {
      method: 'POST',
      path: TASKS,
      id: 'createMaintenance',
      tag: TAG,
      summary: 'Request locks on hosts, nodes or disks',
      role: 'operator',
      body: jsonBody(TASK),
      answers: { 201: { description: 'The task with its granted and pending actions' } },
      handle: async (call) => call.reply.status(201).send(await make(call, false)),
    },
    {
      method: 'POST',
      path: '/api/v1/maintenance/explain',
      id: 'explainMaintenance',
      audit: 'none',
      tag: TAG,
      summary: 'Preview which actions would be granted',
      role: 'viewer',
      body: jsonBody(TASK),
      answers: {
        200: { description: 'The previewed task and the maintenance `switch`' },
      },
      handle: async (call) => ({ ...(await make(call, true)), switch: await switchJson(deps.maintenance) }),
    },
    {
      method: 'GET',
      path: TASKS,
      id: 'listMaintenance',
      tag: TAG,
      summary: 'List active tasks',
      role: 'viewer',
      parameters: [query('owner', 'Filter by owner'), query('all', 'Include the control plane’s own tasks')],
      answers: { 200: { description: 'Tasks' } },
      handle: async (call) => {
        const holds = call.query['all'] === 'true';
        const uids = await deps.maintenance.list(call.query['owner'] ?? '', { holds });
        const replies = await Promise.all(uids.map((uid) => deps.maintenance.get(uid)));
        const there = replies.filter((reply) => reply.entry !== null);
        // Load the hosts lazily, once for all tasks.
        let looked: Promise<readonly HostView[]> | null = null;
        const hosts = (): Promise<readonly HostView[]> => {
          looked ??= deps.maintenance.hosts();
          return looked;
        };
        const items = await Promise.all(
          there.map((r) => taskResponse(deps.maintenance, r, undefined, hosts)),
        );
        return { items };
      },
    },
    {
      method: 'GET',
      path: ONE,
      id: 'readMaintenance',
      tag: TAG,
      summary: 'Get a task',
      role: 'viewer',
      answers: { 200: { description: 'The task' } },
      handle: async (call) => answer(deps.maintenance, await deps.maintenance.get(call.param('name'))),
    },
  ];
}

function taskChanges(deps: ApiDeps): readonly Route[] {
  const base = { method: 'POST' as const, tag: TAG, role: 'operator' as const };
  const { maintenance } = deps;
  return [
    {
      ...base,
      path: `${ONE}/refresh`,
      id: 'refreshMaintenance',
      polled: true,
      summary: 'Retry pending actions',
      answers: { 200: { description: 'The task' } },
      handle: async (call) => {
        const pending = (await maintenance.find(call.param('name')))?.pending.length;
        const reply = await maintenance.refresh(call.param('name'));
        noteAudit(call.request, { skip: reply.entry?.pending.length === pending });
        return answer(maintenance, reply);
      },
    },
    {
      ...base,
      path: `${ONE}/complete`,
      id: 'completeMaintenance',
      summary: 'Release the given locks atomically',
      body: jsonBody(COMPLETE),
      answers: { 200: { description: 'The completed actions, and whether any remain' } },
      handle: (call) => complete(maintenance, call),
    },
    {
      ...base,
      path: `${ONE}/extend`,
      id: 'extendMaintenance',
      summary: 'Extend the given locks atomically',
      body: jsonBody(EXTEND),
      answers: { 200: { description: 'The task' } },
      handle: (call) => extend(maintenance, call),
    },
    {
      ...base,
      path: `${ONE}/withdraw`,
      id: 'withdrawMaintenance',
      summary: 'Cancel pending actions and keep granted locks',
      answers: { 200: { description: 'The remaining task, or null' } },
      handle: async (call) => {
        const reply = await maintenance.withdraw(call.param('name'), nameOf(call));
        throwUnlessDone(reply);
        return { task: reply.entry === null ? null : await taskResponse(maintenance, reply) };
      },
    },
    {
      ...base,
      path: `${ONE}/progress`,
      id: 'progressMaintenance',
      audit: 'none',
      summary: 'Report drain progress',
      body: jsonBody(PROGRESS),
      answers: { 204: { description: 'HealthReceipt' } },
      handle: async (call) => {
        const { id, percent } = call.body as z.infer<typeof PROGRESS>;
        await maintenance.progress(id, percent);
        return call.reply.status(204).send();
      },
    },
    {
      ...base,
      method: 'DELETE',
      path: ONE,
      id: 'dropMaintenance',
      summary: 'Delete the task and release its locks',
      answers: { 204: { description: 'Deleted' } },
      handle: async (call) => {
        throwUnlessDone(await maintenance.drop(call.param('name'), {}, nameOf(call)));
        return call.reply.status(204).send();
      },
    },
    {
      ...base,
      method: 'PUT',
      path: '/api/v1/maintenance/switch',
      id: 'switchMaintenance',
      role: 'admin',
      summary: 'Switch new grants off or on; existing locks are kept',
      body: jsonBody(SWITCH),
      answers: { 200: { description: 'The new setting' } },
      handle: async (call) => {
        const { disabled } = call.body as z.infer<typeof SWITCH>;
        await maintenance.setDisabled(disabled, nameOf(call));
        return { disabled };
      },
    },
  ];
}

async function complete(maintenance: MaintenanceService, call: Call): Promise<Json> {
  const uid = call.param('name');
  const reply = await maintenance.get(uid);
  throwUnlessDone(reply);
  const wanted = selectedActions(reply, call.body as z.infer<typeof COMPLETE>);
  if (wanted.length === 0)
    throw new BelayError('Invalid', `task ${uid} has no locks to release`, {
      retry: 'never',
      fix: `to delete it: ${belay(null, 'maintenance', 'drop', uid)}`,
    });
  const done = await maintenance.complete(wanted, nameOf(call));
  throwUnlessDone(done);
  const left = await maintenance.get(uid);
  return {
    completed: done.actions.map(({ id }) => id),
    task: left.entry === null ? null : await taskResponse(maintenance, left),
  };
}

/** The distinct ids of the selected granted actions. Throws `NotFound` for any other. */
function selectedActions(
  reply: TaskReply,
  { ids = [], hosts = [], all }: z.infer<typeof COMPLETE>,
): readonly string[] {
  const { uid } = reply;
  const fix = `list its locks: ${belay(null, 'maintenance', 'get', uid)}`;
  const held = reply.groups.flat().filter((view) => view.id !== null);
  const onHosts = hosts.map((host) => {
    const view = held.find(({ action: { scope } }) => scope.kind === 'host' && scope.host === host);
    if (view?.id != null) return view.id;
    throw new BelayError('NotFound', `task ${uid} holds no host ${host}`, { retry: 'never', fix });
  });
  const own = new Set(held.map((view) => view.id));
  const foreign = ids.filter((id) => !own.has(id));
  if (foreign.length > 0)
    throw new BelayError('NotFound', `task ${uid} holds no action ${foreign.join(', ')}`, {
      retry: 'never',
      fix,
    });
  return [...new Set(all ? held.flatMap((view) => view.id ?? []) : [...ids, ...onHosts])];
}

/** Any operator can release a lock, but only its owner or an admin can extend it. */
function requireOwner({ identity }: Call, { uid, entry }: TaskReply): void {
  if (identity === null || allows(identity, 'admin', null) || entry?.owner === identity.name) return;
  throw new BelayError(
    'Forbidden',
    `task ${uid} belongs to ${entry?.owner}; only its owner or an admin can extend it`,
    {
      retry: 'never',
      fix: 'use the owner’s token or an admin token',
    },
  );
}

async function extend(maintenance: MaintenanceService, call: Call): Promise<Json> {
  const uid = call.param('name');
  const asked = call.body as z.infer<typeof EXTEND>;
  const parsed = parseDuration(asked.duration);
  // Already validated by the body schema.
  const needed = parsed.ok ? parsed.value : 0;
  const before = await maintenance.get(uid);
  throwUnlessDone(before);
  requireOwner(call, before);
  const gone = (what: string): BelayError =>
    new BelayError('NotFound', `task ${uid} no longer holds ${what}`, {
      retry: 'never',
      fix: 'request it again: belay maintenance create',
    });
  const ids = selectedActions(before, asked);
  if (ids.length === 0)
    throw new BelayError('Invalid', `task ${uid} has no locks to extend`, {
      retry: 'never',
      fix: `list its pending actions: ${belay(null, 'maintenance', 'get', uid)}`,
    });
  if ((await maintenance.extend(ids, needed)) !== 'SUCCESS') throw gone(ids.join(', '));
  return answer(maintenance, await maintenance.get(uid));
}

function inventoryRoutes(deps: ApiDeps): readonly Route[] {
  const base = { method: 'GET' as const, tag: TAG, role: 'viewer' as const };
  return [
    {
      ...base,
      path: '/api/v1/maintenance/nodes',
      id: 'listMaintenanceNodes',
      scope: 'handler',
      summary: 'List members and nodes with their state and locks',
      parameters: [query('cluster', 'Filter by topology or database (NAMESPACE/NAME)')],
      answers: { 200: { description: 'Nodes' } },
      handle: async (call) => {
        const nodes = visibleNodes(call.identity, await deps.maintenance.nodes(call.query['cluster']));
        const ids = memberIds((await deps.maintenance.nodes()).map(({ node }) => node));
        return {
          items: nodes.map((view) => ({ ...nodeJson(view), id: view.node.id ?? ids.get(view.node.key) })),
        };
      },
    },
    {
      ...base,
      path: '/api/v1/maintenance/switch',
      id: 'readMaintenanceSwitch',
      summary: 'Get the maintenance switch',
      answers: { 200: { description: 'The setting, and who changed it when' } },
      handle: () => switchJson(deps.maintenance),
    },
    {
      ...base,
      path: '/api/v1/maintenance/hosts',
      id: 'listMaintenanceHosts',
      summary: 'List hosts with their nodes, locks, pending tasks and warnings',
      answers: { 200: { description: 'Hosts' } },
      handle: async () => {
        const hosts = await deps.maintenance.hosts();
        return { items: hosts.map((view) => hostJson(view, deps.maintenance.hostHolderOf(view.host))) };
      },
    },
  ];
}

// ── topologies ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Accepts health reports from an external monitor. */
function healthRoute(deps: ApiDeps): Route {
  // Serialize reports to avoid write conflicts.
  let turn: Promise<unknown> = Promise.resolve();
  return {
    method: 'POST',
    path: '/api/v1/topologies/{name}/health',
    id: 'pushTopologyHealth',
    audit: 'none',
    tag: 'Topology',
    summary: 'Report the health of a topology’s nodes, disks and virtual disks',
    role: 'operator',
    body: jsonBody(topologyHealthSchema),
    answers: { 200: { description: 'The report time and the number of nodes with health data' } },
    handle: (call) => {
      const noted = turn.then(() => recordHealth(deps, call.param('name'), call.body as TopologyHealth));
      turn = noted.catch(() => undefined);
      return noted;
    },
  };
}

// ── answers ────────────────────────────────────────────────────────────────────────────────────────────────────────

async function answer(maintenance: MaintenanceService, reply: TaskReply): Promise<Json> {
  throwUnlessDone(reply);
  return taskResponse(maintenance, reply);
}

/** A task with the members on its hosts. */
async function taskResponse(
  maintenance: MaintenanceService,
  reply: TaskReply,
  topology?: string,
  hosts: () => Promise<readonly HostView[]> = () => maintenance.hosts(),
): Promise<Json> {
  const of = topology ?? maintenance.topologyOf(reply);
  const scopes = reply.groups.flat().map(({ action }) => action.scope);
  // Topology nodes have no primaries.
  const asksHosts = scopes.some(({ kind }) => kind === 'host' || (kind === 'node' && of === undefined));
  return taskJson(reply, of, affectedMembers(asksHosts ? await hosts() : []));
}
