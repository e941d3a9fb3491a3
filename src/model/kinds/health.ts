/** The health of a database and its blocks, as reported in the status. */
import { z } from 'zod';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

/** Most urgent first. */
export const HEALTH_STATES = ['Down', 'Unknown', 'Degraded', 'Interrupted', 'Healthy', 'Inactive'] as const;
export type HealthState = (typeof HEALTH_STATES)[number];

/** Worst first. */
export const READS = ['Unavailable', 'Unknown', 'Available'] as const;
export type Reads = (typeof READS)[number];

/** Worst first. */
export const WRITES = ['Unavailable', 'Stalled', 'Unknown', 'Delayed', 'Available'] as const;
export type Writes = (typeof WRITES)[number];

/** Causes that prevent writes to a replica set, or through the routers. */
export const OUTAGE_CAUSES = [
  'MajorityLost',
  'NoPrimary',
  'WriteConcernUnsatisfiable',
  'WritesStalled',
  'NoRouter',
  'ClientsRefused',
  'NotObserved',
] as const;

/** Causes that concern members, most urgent first. */
export const MEMBER_CAUSES = [
  'VolumeLost',
  'OutOfMemory',
  'MemoryExhausted',
  'DataDamaged',
  'DiskFull',
  'DiskHanging',
  'DataWithheld',
  'ProcessExited',
  'RefusingClients',
  'HostUnreachable',
  'Unresponsive',
  'Partitioned',
  'ConfigServersUnreachable',
  'MemberNameLost',
  'NotReplicating',
  'Lagging',
  'AgentNotConnected',
  'AgentStarved',
  'InitialSync',
  'Starting',
  'Restarting',
  'Snapshot',
  'Maintenance',
] as const;
export type MemberCause = (typeof MEMBER_CAUSES)[number];
export type OutageCause = (typeof OUTAGE_CAUSES)[number];

export const lockSchema = z.strictObject({
  task: z.string().describe('Maintenance task that holds the lock.'),
  owner: z.string().describe('Owner of the task.'),
  until: timestampText().optional().describe('When the lock expires.'),
});
export type LockStatus = DeepReadonly<z.output<typeof lockSchema>>;

const problemSchema = z.strictObject({
  cause: z
    .enum(['RestoreFailed', 'Restoring', ...OUTAGE_CAUSES, ...MEMBER_CAUSES, 'WritesSlow'])
    .describe('Cause of the problem. More may be added.'),
  replicaSet: z.string().optional().describe('Replica set that accepts no writes, or is slow.'),
  members: z.array(z.string()).describe('Members that have the problem, or that the replica set lacks.'),
  expected: z.boolean().describe('A planned change or a maintenance lock explains the problem.'),
  lock: lockSchema.optional().describe('Maintenance lock that explains the problem.'),
  message: z.string().describe('The problem, for people.'),
});
export type HealthProblem = DeepReadonly<z.output<typeof problemSchema>>;

export const isOutage = ({ cause }: HealthProblem): boolean =>
  (OUTAGE_CAUSES as readonly string[]).includes(cause);

export const isMemberProblem = ({ cause }: HealthProblem): boolean =>
  (MEMBER_CAUSES as readonly string[]).includes(cause);

/** Whether writes are acknowledged, if late. */
export const isWritable = ({ writes }: { readonly writes: Writes }): boolean =>
  writes === 'Available' || writes === 'Delayed';

const service = {
  reads: z.enum(READS).describe('Whether a primary or secondary serves reads.'),
  writes: z
    .enum(WRITES)
    .describe(
      'Unavailable: there is no primary, or it refuses new clients. Stalled: majority writes wait for over 17 s, or too few members can acknowledge them. Delayed: they are much slower than usual, or the members lag.',
    ),
};

export const healthSchema = z.strictObject({
  state: z
    .enum(HEALTH_STATES)
    .describe(
      'Down: writes fail or stall. Interrupted: the same, as planned. Unknown: Belay sees too few members. Degraded: writes work despite a fault. Inactive: not created or cut over yet, suspended or being deleted.',
    ),
  ...service,
  replicaSets: z
    .array(z.strictObject({ name: z.string().describe('Name of the replica set.'), ...service }))
    .describe('The replica sets that serve applications.'),
  problems: z.array(problemSchema).describe('Problems, grouped by cause, most urgent first.'),
});
export type Health = DeepReadonly<z.output<typeof healthSchema>>;

export const blockSchema = z.strictObject({
  reason: z.string().describe('Reason, as in the Blocked condition.'),
  replicaSet: z.string().optional().describe('Replica set that the block concerns as a whole.'),
  members: z.array(z.string()).describe('Members that the block concerns.'),
  message: z.string().describe('The block, for people.'),
});
export type BlockStatus = DeepReadonly<z.output<typeof blockSchema>>;
