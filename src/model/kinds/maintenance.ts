import { z } from 'zod';
import { DAY, SECOND } from '../../base/units.ts';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  type DeepReadonly,
  durationText,
  durationWithin,
  lineText,
  nameText,
  someText,
  timestampText,
  wholeNumber,
} from '../schema/fields.ts';

/** How much unavailability a task may cause (C2). */
export const AVAILABILITY_MODES = ['strong', 'weak', 'force', 'smart'] as const;
export type AvailabilityMode = (typeof AVAILABILITY_MODES)[number];

/** Most urgent and least urgent priority; a smaller number is more urgent. */
export const PRIORITY_RANGE = { least: -100, most: 100 } as const;

/**
 * How long something may be locked at a time, in milliseconds. A whole rolling restart by `ydbops` asks for three minutes a
 * node, a week for some thousand nodes; who needs a machine for longer holds the lock longer (`extend`) or asks again.
 */
export const LOCK_DURATION = { least: SECOND, most: 30 * DAY, text: 'must be from 1s to 30d' } as const;

/** How long a lock is asked for. */
export const lockDuration = (): z.ZodString => durationWithin('1s', '30d');

/** Component an action locks: exactly one of host, node and disk. */
export const scopeSchema = z.strictObject({
  host: someText().optional().describe('A host, including all of its nodes.'),
  address: someText()
    .optional()
    .describe(
      'The name under which gRPC replies report host; set when a client locks a host by its address.',
    ),
  node: someText().optional().describe('A member name or a Topology node ID.'),
  disk: z
    .strictObject({
      node: someText().optional().describe('Node the disk belongs to.'),
      host: someText().optional().describe('Host that contains the disk.'),
      id: z.union([z.string(), z.int()]).optional().describe('ID of the disk on its node.'),
      path: z.string().optional().describe('Path of the disk on its host.'),
    })
    .optional()
    .describe('A disk, by node and id or by host and path.'),
});

const actionSchema = z.strictObject({
  type: z.enum(['lock', 'drain', 'cordon']).default('lock').describe('lock (exclusive), drain or cordon.'),
  scope: scopeSchema.describe('The host, node or disk that the action applies to.'),
  duration: lockDuration()
    .default('5m')
    .describe('Duration of the lock, from 1s to 30d. The lock then expires.'),
});

const groupSchema = z.strictObject({
  actions: z
    .array(actionSchema)
    .min(1, { error: 'must contain at least one action' })
    .describe('Actions that are granted together or not at all.'),
});

const taskSpec = z.strictObject({
  mode: z
    .enum(AVAILABILITY_MODES)
    .default('strong')
    .describe('Availability mode: strong, weak, force or smart.'),
  priority: wholeNumber(PRIORITY_RANGE.least, PRIORITY_RANGE.most)
    .default(0)
    .describe('Task priority. Lower numbers go first.'),
  owner: lineText()
    .optional()
    .describe('Owner of the task. Defaults to the authenticated user; only admins can set another owner.'),
  reason: lineText()
    .max(128, { error: 'must be at most 128 characters' })
    .default('')
    .describe('Human-readable reason for the maintenance.'),
  maxInFlight: wholeNumber(0, 100_000)
    .default(0)
    .describe('Maximum number of actions granted at a time; 0 for no limit.'),
  stepDown: z.boolean().optional().describe('Step down affected primaries before granting their locks.'),
  uid: z
    .string()
    .max(128, { error: 'must be at most 128 characters' })
    .optional()
    .describe('Task ID supplied by the client, if it is not a valid object name.'),
  compat: z.boolean().optional().describe('Match YDB CMS behaviour for this task.'),
  topology: nameText('ydb-prod')
    .optional()
    .describe('Topology that the nodes belong to. Defaults to the managed databases.'),
  groups: z
    .array(groupSchema)
    .min(1, { error: 'must contain at least one group' })
    .describe('Groups of actions.'),
});

const actionStateSchema = z.strictObject({
  id: z.string().optional().describe('ID of a granted action, used to complete it.'),
  group: z.int().optional().describe('Index of the group in spec.'),
  action: z.int().optional().describe('Index of the action in its group.'),
  state: z
    .enum(['pending', 'performed', 'inProgress'])
    .describe('State of the action. Start work only after it is granted.'),
  reason: z.string().describe('Machine-readable reason why the action is pending.'),
  message: z.string().default('').describe('Why the action is pending, and until when.'),
  deadline: timestampText().optional().describe('When the lock expires.'),
  grantedAt: timestampText().optional().describe('When the action was granted.'),
  durationMillis: z.int().optional().describe('Duration of the lock.'),
  priority: z.int().optional().describe("Priority of the lock, if different from the task's."),
  progress: z.number().optional().describe('Progress of a drain in percent.'),
  retryAfter: timestampText()
    .optional()
    .describe(
      'Earliest time at which the action can be granted, based on known deadlines. Absent if unknown.',
    ),
  ownLocks: z
    .boolean()
    .optional()
    .describe("True if the task's own locks count toward the limit that blocks the action."),
  blockers: z
    .array(z.record(z.string(), z.unknown()))
    .default([])
    .describe('Locks, groups, rings, replica sets or limits that block the action.'),
});

const taskStatus = z.strictObject({
  ...commonStatus,
  actions: z.array(actionStateSchema).default([]).describe('Actions that have not been completed.'),
  retryAfter: timestampText()
    .optional()
    .describe('When to refresh the task. Five minutes after the last attempt if there is no estimate.'),
  request: z.string().optional().describe('ID of the request, unique in this installation.'),
  owner: z.string().optional().describe('User who made the request.'),
  createTime: timestampText().optional().describe('Time of the request.'),
  lastRefreshTime: timestampText().optional().describe('When pending actions were last evaluated.'),
  askBy: timestampText()
    .optional()
    .describe('Pending actions block lower-priority tasks until this time. Refreshing the task extends it.'),
  stale: z
    .boolean()
    .optional()
    .describe(
      'The task was not refreshed in time. Its pending actions do not block other tasks until it is refreshed.',
    ),
});

/** A request to take components out of service (C1). */
export const maintenanceTaskSchema = envelope('MaintenanceTask', taskSpec, taskStatus);
export type MaintenanceTask = DeepReadonly<z.output<typeof maintenanceTaskSchema>>;

/** What is wrong with groups larger than the most that may be held at a time (0: no limit); null: nothing is. */
export function inFlightProblem(maxInFlight: number, sizes: readonly number[]): string | null {
  const largest = sizes.reduce((a, b) => Math.max(a, b), 0);
  if (maxInFlight === 0 || largest <= Math.max(1, maxInFlight)) return null;
  return `is ${maxInFlight}, but a group of ${largest} actions must be granted together; set it to at least ${largest}, omit it, or request the actions separately`;
}

const topologyNode = z.strictObject({
  id: wholeNumber(1, 4_294_967_295).describe('Node ID.'),
  host: someText().describe('Host that the node runs on.'),
  port: wholeNumber(1, 65_535).optional().describe('Interconnect port.'),
  tenant: z.string().optional().describe('Database a dynamic node serves; absent for storage nodes.'),
  location: z
    .record(z.string(), z.string())
    .default({})
    .describe('Location of the node: dataCenter, module, rack and unit.'),
  version: z.string().optional().describe('Version that the node runs.'),
  state: z
    .enum(['Up', 'Down', 'Unknown'])
    .optional()
    .describe('Last known state. An unknown or unreported state counts as down.'),
  startedAt: timestampText()
    .optional()
    .describe(
      'Start time of the node. Its State Storage ring counts as unavailable for a short time afterwards.',
    ),
  pile: someText()
    .optional()
    .describe('Pile of a bridged cluster. Availability is checked separately for each pile.'),
  disks: z
    .array(
      z.strictObject({
        id: wholeNumber(0, 4_294_967_295).describe('ID of the disk on its node.'),
        path: z.string().optional().describe('Path of the disk.'),
        state: z
          .enum(['Normal', 'Faulty'])
          .default('Normal')
          .describe('State of the disk. Any state other than Normal counts as down.'),
      }),
    )
    .default([])
    .describe('Disks of a storage node.'),
});

const storageGroup = z.strictObject({
  id: wholeNumber(0, 4_294_967_295).describe('Storage group ID.'),
  erasure: z
    .enum(['none', 'block-4-2', 'mirror-3-dc', 'mirror-3of4'])
    .describe('Erasure scheme of the group.'),
  vdisks: z
    .array(
      z.strictObject({
        node: wholeNumber(1, 4_294_967_295).describe('Node ID.'),
        disk: wholeNumber(0, 4_294_967_295).describe('ID of the disk on that node.'),
        // No defaults here: there are very many of them, and a document has a largest size.
        realm: wholeNumber(0, 255).optional().describe('Fail realm (data centre). Defaults to 0.'),
        domain: wholeNumber(0, 255).optional().describe('Fail domain. Not used in availability checks.'),
        state: z
          .enum(['Ok', 'NotReplicated', 'Error'])
          .optional()
          .describe('State of the virtual disk. Defaults to Ok; any other state counts as down.'),
      }),
    )
    .describe('Virtual disks of the group.'),
});

const limitSchema = z.strictObject({
  nodes: wholeNumber(0, 1_000_000)
    .default(0)
    .describe('Maximum number of unavailable nodes; 0 for no limit.'),
  percent: wholeNumber(0, 100)
    .default(13)
    .describe('Maximum percentage of unavailable nodes; 0 for no limit.'),
});

const topologySpec = z.strictObject({
  type: z.enum(['YDB']).default('YDB').describe('Type of the cluster.'),
  nodes: z.array(topologyNode).default([]).describe('Nodes of the cluster.'),
  storageGroups: z.array(storageGroup).default([]).describe('Storage groups.'),
  stateStorage: z
    .strictObject({
      nToSelect: wholeNumber(1, 255).describe('Number of rings selected for each request.'),
      rings: z.array(z.array(wholeNumber(1, 4_294_967_295))).describe('Nodes of each ring.'),
      disabledRings: z.array(wholeNumber(0, 255)).default([]).describe('Disabled rings.'),
    })
    .optional()
    .describe('State Storage configuration.'),
  systemTabletNodes: z
    .array(wholeNumber(1, 4_294_967_295))
    .default([])
    .describe('Nodes that can run system tablets.'),
  healthMaxAge: durationText()
    .default('5m')
    .describe('Age after which each reported state counts as unknown; 0s disables expiry.'),
  limits: z
    .strictObject({
      cluster: limitSchema.prefault({}).describe('Limits for the whole cluster.'),
      tenant: limitSchema.prefault({}).describe('Limits for each database.'),
    })
    .prefault({})
    .describe('Limits on unavailable nodes.'),
});

const healthOfNode = z.strictObject({
  id: wholeNumber(1, 4_294_967_295).describe('Node ID.'),
  state: z.enum(['Up', 'Down', 'Unknown']).optional().describe('State of the node.'),
  startedAt: timestampText().optional().describe('Start time of the node.'),
  version: z.string().optional().describe('Version that the node runs.'),
});
const healthOfDisk = z.strictObject({
  node: wholeNumber(1, 4_294_967_295).describe('Node ID.'),
  disk: wholeNumber(0, 4_294_967_295).describe('Disk ID.'),
  state: z.enum(['Normal', 'Faulty']).describe('State of the disk.'),
});
const healthOfVdisk = z.strictObject({
  group: wholeNumber(0, 4_294_967_295).describe('Storage group ID.'),
  node: wholeNumber(1, 4_294_967_295).describe('Node ID.'),
  disk: wholeNumber(0, 4_294_967_295)
    .optional()
    .describe(
      "Disk ID. If omitted, the state applies to all of the group's virtual disks on the node that are not listed separately.",
    ),
  state: z.enum(['Ok', 'NotReplicated', 'Error']).describe('State of the virtual disk.'),
});

const HEALTH_OF = {
  nodes: 'Reported node states.',
  disks: 'Reported disk states.',
  vdisks: 'Reported virtual disk states.',
} as const;

/** What a push tells of a Topology: only what is named changes. */
export const topologyHealthSchema = z.strictObject({
  nodes: z.array(healthOfNode).default([]).describe(HEALTH_OF.nodes),
  disks: z.array(healthOfDisk).default([]).describe(HEALTH_OF.disks),
  vdisks: z.array(healthOfVdisk).default([]).describe(HEALTH_OF.vdisks),
});
export type TopologyHealth = DeepReadonly<z.output<typeof topologyHealthSchema>>;

/** Each thing ages by itself: one that the last push did not name keeps the time of the push that did. */
const toldAt = {
  observedAt: timestampText()
    .optional()
    .describe('When this state was reported, if before the latest report.'),
};

const topologyStatus = z.strictObject({
  ...commonStatus,
  health: z
    .strictObject({
      nodes: z.array(healthOfNode.extend(toldAt)).default([]).describe(HEALTH_OF.nodes),
      disks: z.array(healthOfDisk.extend(toldAt)).default([]).describe(HEALTH_OF.disks),
      vdisks: z.array(healthOfVdisk.extend(toldAt)).default([]).describe(HEALTH_OF.vdisks),
      observedAt: timestampText().optional().describe('Time of the latest health report.'),
      nodesSince: timestampText()
        .optional()
        .describe('Time of the first node state report. From then on, states in spec also expire.'),
    })
    .optional()
    .describe('Reported health, which overrides the states in spec.'),
});

/** An outside cluster known to maintenance. */
export const topologySchema = envelope('Topology', topologySpec, topologyStatus);
export type Topology = DeepReadonly<z.output<typeof topologySchema>>;
