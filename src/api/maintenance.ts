/** Maintenance tasks, the nodes and hosts that they lock, and the health of topologies. */

import { z } from 'zod';
import {
  AVAILABILITY_MODES,
  lockDuration,
  scopeSchema,
  topologyHealthSchema,
} from '../model/kinds/maintenance.ts';
import { lineText } from '../model/schema/fields.ts';
import { isDnsName } from '../model/schema/network.ts';
import { routes, textParameter } from './route.ts';
import { flag, integer, items, list, named, number, object, text, timestamp } from './schema.ts';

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

const time = timestamp.nullable();

const action = named('MaintenanceAction', {
  id: text.nullable(),
  type: z.enum(['lock', 'drain', 'cordon']),
  scope: scopeSchema,
  duration: text,
  durationMillis: number,
  state: z.enum(['pending', 'performed', 'in_progress']),
  reason: text,
  message: text,
  deadline: time,
  retryAfter: time,
  blockers: list(z.looseObject({ kind: text })).describe('Causes of a refusal, with fields by kind.'),
  forceHelps: flag.exactOptional().describe('Force mode would grant the action.'),
  members: list(text).exactOptional(),
  primaries: list(text).exactOptional().describe('The affected primaries that could step down first.'),
});
export type ActionRow = z.output<typeof action>;

const setting = named('MaintenanceSwitch', {
  disabled: flag,
  since: time.exactOptional(),
  by: text.nullable().exactOptional(),
});
export type SwitchRow = z.output<typeof setting>;

const task = named('Task', {
  name: text,
  owner: text.nullable(),
  holder: text.nullable().exactOptional().describe("Set for Belay's own locks, which users cannot release."),
  reason: text,
  mode: text.nullable(),
  priority: integer.nullable(),
  maxInFlight: integer.exactOptional(),
  stepDown: flag.exactOptional(),
  createTime: time,
  lastRefreshTime: time,
  retryAfter: time,
  askBy: time.describe('A task with pending actions must be refreshed by this time.'),
  stale: flag.describe('The task was not refreshed in time and blocks no other task.'),
  groups: list(list(action)),
  switch: setting.exactOptional().describe('Present in a preview.'),
});
export type TaskRow = z.output<typeof task>;

const holder = { task: text, owner: text, until: time };
const holders = list(named('LockHolder', { ...holder, permission: text }));

const node = named('MaintenanceNode', {
  key: text,
  name: text,
  id: integer.optional(),
  cluster: text,
  host: text,
  kind: z.enum(['storage', 'dynamic', 'member', 'router']),
  state: z.enum(['Up', 'Down', 'Unknown', 'Maintenance']),
  role: text.nullable(),
  version: text.nullable(),
  tenant: text.nullable(),
  startedAt: time,
  holders,
});
export type NodeRow = z.output<typeof node>;

const host = named('MaintenanceHost', {
  host: text,
  state: z.enum(['Up', 'Down', 'Partly', 'Maintenance', 'Empty']),
  nodes: list(node),
  holders,
  held: object(holder).nullable().describe('The lock on the whole host.'),
  waiting: list(object({ task: text, owner: text, priority: integer, stale: flag })),
  warnings: list(text),
});
export type HostRow = z.output<typeof host>;

const receipt = object({ observedAt: timestamp, nodes: integer });
export type HealthReceipt = z.output<typeof receipt>;

export const MAINTENANCE = routes('maintenance', {
  createMaintenance: {
    route: 'POST maintenance/tasks',
    summary: 'Request locks on hosts, nodes or disks',
    loses: [],
    role: 'operator',
    body: TASK,
    responses: { 201: ['The task with its granted and pending actions', task] },
  },
  explainMaintenance: {
    route: 'POST maintenance/explain',
    summary: 'Preview which actions would be granted',
    loses: [],
    role: 'viewer',
    audit: 'none',
    body: TASK,
    responses: { 200: ['The previewed task and the maintenance `switch`', task] },
  },
  listMaintenance: {
    route: 'GET maintenance/tasks',
    summary: 'List active tasks',
    role: 'viewer',
    query: {
      owner: textParameter('Filter by owner'),
      all: textParameter('Include the control plane’s own tasks'),
    },
    responses: { 200: ['Tasks', items(task)] },
  },
  readMaintenance: {
    route: 'GET maintenance/tasks/{name}',
    summary: 'Get a task',
    role: 'viewer',
    responses: { 200: ['The task', task] },
  },
  refreshMaintenance: {
    route: 'POST maintenance/tasks/{name}/refresh',
    summary: 'Retry pending actions',
    loses: [],
    role: 'operator',
    polled: true,
    responses: { 200: ['The task', task] },
  },
  completeMaintenance: {
    route: 'POST maintenance/tasks/{name}/complete',
    summary: 'Release the given locks atomically',
    loses: [],
    role: 'operator',
    body: COMPLETE,
    responses: {
      200: ['The remaining task, or null', object({ completed: list(text), task: task.nullable() })],
    },
  },
  extendMaintenance: {
    route: 'POST maintenance/tasks/{name}/extend',
    summary: 'Extend the given locks atomically',
    loses: [],
    role: 'operator',
    body: EXTEND,
    responses: { 200: ['The task', task] },
  },
  withdrawMaintenance: {
    route: 'POST maintenance/tasks/{name}/withdraw',
    summary: 'Cancel pending actions and keep granted locks',
    loses: [],
    role: 'operator',
    responses: { 200: ['The remaining task, or null', object({ task: task.nullable() })] },
  },
  progressMaintenance: {
    route: 'POST maintenance/tasks/{name}/progress',
    summary: 'Report drain progress',
    loses: [],
    role: 'operator',
    audit: 'none',
    body: PROGRESS,
    responses: { 204: ['Recorded'] },
  },
  dropMaintenance: {
    route: 'DELETE maintenance/tasks/{name}',
    summary: 'Delete the task and release its locks',
    loses: [],
    role: 'operator',
    responses: { 204: ['Deleted'] },
  },
  switchMaintenance: {
    route: 'PUT maintenance/switch',
    summary: 'Switch new grants off or on; existing locks are kept',
    loses: [],
    role: 'admin',
    body: SWITCH,
    responses: { 200: ['The new setting', setting] },
  },
  readMaintenanceSwitch: {
    route: 'GET maintenance/switch',
    summary: 'Get the maintenance switch',
    role: 'viewer',
    responses: { 200: ['The setting, and who changed it when', setting] },
  },
  listMaintenanceNodes: {
    route: 'GET maintenance/nodes',
    summary: 'List members and nodes with their state and locks',
    role: 'viewer',
    scope: 'handler',
    query: { cluster: textParameter('Filter by topology or database (NAMESPACE/NAME)') },
    responses: { 200: ['Nodes', items(node)] },
  },
  listMaintenanceHosts: {
    route: 'GET maintenance/hosts',
    summary: 'List hosts with their nodes, locks, pending tasks and warnings',
    role: 'viewer',
    responses: { 200: ['Hosts', items(host)] },
  },
  pushTopologyHealth: {
    route: 'POST topologies/{name}/health',
    summary: 'Report the health of a topology’s nodes, disks and virtual disks',
    loses: [],
    role: 'operator',
    audit: 'none',
    tag: 'Topology',
    body: topologyHealthSchema,
    responses: { 200: ['The report time and the number of nodes with health data', receipt] },
  },
});
