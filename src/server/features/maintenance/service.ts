/** Maintenance tasks as the REST API requests and shows them. */

import type { z } from 'zod';
import type { COMPLETE, EXTEND, SwitchRow, TaskRequest, TaskRow } from '../../../api/maintenance.ts';
import { belay } from '../../../base/commandLine.ts';
import { type BelayError, notFound, permanent } from '../../../base/error.ts';
import { valueOr } from '../../../base/result.ts';
import { type TaskReply, YDB_BEHAVIOUR } from '../../../maintenance/availability/index.ts';
import type { HostView, MaintenanceService } from '../../../maintenance/service/index.ts';
import { parseDuration } from '../../../model/index.ts';
import { allows, type Identity } from '../../../security/grants.ts';
import { validateTaskRequest } from '../../objects/maintenanceRequest.ts';
import { affectedMembers, taskFrom, taskJson, throwUnlessDone } from './present.ts';

export async function createTask(
  maintenance: MaintenanceService,
  request: TaskRequest,
  by: Identity | null,
  dryRun: boolean,
): Promise<TaskRow> {
  const spec = taskFrom(request, by?.name ?? '', dryRun);
  await validateTaskRequest(maintenance, request, spec, by);
  const options = { ignoreSwitch: dryRun, ...(request.compat === true ? { compat: YDB_BEHAVIOUR } : {}) };
  const reply = await maintenance.create(spec, request.topology, options);
  throwUnlessDone(reply);
  return taskResponse(maintenance, reply, request.topology);
}

export async function listTasks(
  maintenance: MaintenanceService,
  owner: string,
  holds: boolean,
): Promise<readonly TaskRow[]> {
  const uids = await maintenance.list(owner, { holds });
  const replies = await Promise.all(uids.map((uid) => maintenance.get(uid)));
  const there = replies.filter((reply) => reply.entry !== null);
  // Load the hosts lazily, once for all tasks.
  let looked: Promise<readonly HostView[]> | null = null;
  const hosts = (): Promise<readonly HostView[]> => {
    looked ??= maintenance.hosts();
    return looked;
  };
  return Promise.all(there.map((r) => taskResponse(maintenance, r, undefined, hosts)));
}

/** Whether new grants are switched off, and who switched last. */
export async function switchJson(maintenance: MaintenanceService): Promise<SwitchRow> {
  const { disabled, switched } = await maintenance.switchState();
  const since = switched === undefined ? null : new Date(switched.at).toISOString();
  return { disabled, since, by: switched?.by ?? null };
}

export async function complete(
  maintenance: MaintenanceService,
  uid: string,
  asked: z.infer<typeof COMPLETE>,
  by: string,
): Promise<{ readonly completed: readonly string[]; readonly task: TaskRow | null }> {
  const reply = await maintenance.get(uid);
  throwUnlessDone(reply);
  const wanted = selectedActions(reply, asked);
  if (wanted.length === 0)
    throw permanent(
      'Invalid',
      `task ${uid} has no locks to release`,
      `to delete it: ${belay(null, 'maintenance', 'drop', uid)}`,
    );
  const done = await maintenance.complete(wanted, by);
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
    throw notFound(`task ${uid} holds no host ${host}`, fix);
  });
  const own = new Set(held.map((view) => view.id));
  const foreign = ids.filter((id) => !own.has(id));
  if (foreign.length > 0) throw notFound(`task ${uid} holds no action ${foreign.join(', ')}`, fix);
  return [...new Set(all ? held.flatMap((view) => view.id ?? []) : [...ids, ...onHosts])];
}

/** Any operator can release a lock, but only its owner or an admin can extend it. */
function requireOwner(identity: Identity | null, { uid, entry }: TaskReply): void {
  if (identity === null || allows(identity, 'admin', null) || entry?.owner === identity.name) return;
  throw permanent(
    'Forbidden',
    `task ${uid} belongs to ${entry?.owner}; only its owner or an admin can extend it`,
    'use the owner’s token or an admin token',
  );
}

export async function extend(
  maintenance: MaintenanceService,
  uid: string,
  asked: z.infer<typeof EXTEND>,
  by: Identity | null,
): Promise<TaskRow> {
  // Already validated by the body schema.
  const needed = valueOr(parseDuration(asked.duration), 0);
  const before = await maintenance.get(uid);
  throwUnlessDone(before);
  requireOwner(by, before);
  const gone = (what: string): BelayError =>
    notFound(`task ${uid} no longer holds ${what}`, 'request it again: belay maintenance create');
  const ids = selectedActions(before, asked);
  if (ids.length === 0)
    throw permanent(
      'Invalid',
      `task ${uid} has no locks to extend`,
      `list its pending actions: ${belay(null, 'maintenance', 'get', uid)}`,
    );
  if ((await maintenance.extend(ids, needed)) !== 'SUCCESS') throw gone(ids.join(', '));
  return answer(maintenance, await maintenance.get(uid));
}

export async function answer(maintenance: MaintenanceService, reply: TaskReply): Promise<TaskRow> {
  throwUnlessDone(reply);
  return taskResponse(maintenance, reply);
}

/** A task with the members on its hosts. */
export async function taskResponse(
  maintenance: MaintenanceService,
  reply: TaskReply,
  topology?: string,
  hosts: () => Promise<readonly HostView[]> = () => maintenance.hosts(),
): Promise<TaskRow> {
  const of = topology ?? maintenance.topologyOf(reply);
  const scopes = reply.groups.flat().map(({ action }) => action.scope);
  // Topology nodes have no primaries.
  const asksHosts = scopes.some(({ kind }) => kind === 'host' || (kind === 'node' && of === undefined));
  return taskJson(reply, of, affectedMembers(asksHosts ? await hosts() : []));
}
