import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  type DeepReadonly,
  durationWithin,
  lineText,
  nameText,
  objectReference,
  someText,
  timestampText,
} from '../schema/fields.ts';
import { cutoverFields } from './migration.ts';
import { OPERATION_STATES } from './operationStates.ts';
import { MAX_NAMESPACES } from './restoreNames.ts';

const target = {
  mongodbResourceRef: objectReference('MongoDB').describe('The MongoDB that the operation applies to.'),
} as const;
const member = someText().describe('Name of the member, such as orders-1.');

const discardData = z
  .boolean()
  .optional()
  .describe(
    "Delete the member's data before the initial sync, even if it may hold the only copy of a write. For a Resync, and for a Replace in pods.",
  );

const TYPE_TEXT = 'Type of the operation.';

/** Imperative operations, told apart by `type`. */
export const operationSpecSchema = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('Restart').describe(TYPE_TEXT),
    ...target,
    members: z.array(someText()).default([]).describe('Members to include; all if empty.'),
  }),
  z.strictObject({
    type: z.literal('Replace').describe(TYPE_TEXT),
    ...target,
    member,
    discardData,
  }),
  z.strictObject({
    type: z.literal('Resync').describe(TYPE_TEXT),
    ...target,
    member,
    discardData,
  }),
  z.strictObject({
    type: z.literal('Compact').describe(TYPE_TEXT),
    ...target,
    collections: z
      .array(someText().regex(/^[^.]+\..+$/, 'must be db.collection or db.*, such as shop.orders'))
      .max(MAX_NAMESPACES)
      .optional()
      .describe('Collections to compact, "db.collection" or "db.*". By default, all but those of local.'),
  }),
  z.strictObject({
    type: z.literal('MoveData').describe(TYPE_TEXT),
    ...target,
    member,
    directory: lineText()
      .max(4096)
      .regex(/^\//, 'must be an absolute path, such as /mnt/data')
      .describe("Existing directory on the member's host that gets its data."),
  }),
  z.strictObject({ type: z.literal('Switchover').describe(TYPE_TEXT), ...target, member }),
  z.strictObject({
    type: z.literal('RotateUsers').describe(TYPE_TEXT),
    ...target,
    users: z.array(someText()).default([]).describe('System users to include; all if empty.'),
    endConnections: z
      .boolean()
      .optional()
      .describe('Also log out the clients that are connected as these system users.'),
  }),
  z.strictObject({
    type: z.literal('RotateTLS').describe(TYPE_TEXT),
    ...target,
  }),
  z.strictObject({ type: z.literal('RotateKeyfile').describe(TYPE_TEXT), ...target }),
  z.strictObject({
    type: z.literal('RaiseFCV').describe(TYPE_TEXT),
    ...target,
    version: z
      .string()
      .optional()
      .describe('Target version as "X.Y". Defaults to the running release series.'),
  }),
  z.strictObject({
    type: z.literal('ForceReconfig').describe(TYPE_TEXT),
    ...target,
    acknowledge: z
      .literal('LoseUnreplicatedWrites', {
        error: 'must be LoseUnreplicatedWrites, to acknowledge possible data loss',
      })
      .describe(
        'Must be LoseUnreplicatedWrites, to acknowledge that writes that reached only the lost members are discarded.',
      ),
  }),
  z.strictObject({
    type: z.literal('Backup').describe(TYPE_TEXT),
    ...target,
    backup: nameText('orders-1').describe('Name of the Backup object.'),
  }),
  z.strictObject({
    type: z.literal('DeleteBackup').describe(TYPE_TEXT),
    ...target,
    backup: nameText('orders-1').describe('Name of the Backup object.'),
  }),
  z.strictObject({
    type: z.literal('Restore').describe(TYPE_TEXT),
    ...target,
    restore: nameText('orders-1').describe('Name of the Restore object.'),
  }),
  z.strictObject({
    type: z.literal('Suspend').describe(TYPE_TEXT),
    ...target,
  }),
  z.strictObject({
    type: z.literal('Resume').describe(TYPE_TEXT),
    ...target,
  }),
  z
    .strictObject({
      type: z.literal('OverrideWindows').describe(TYPE_TEXT),
      ...target,
      reason: lineText()
        .min(1, { error: 'must not be empty' })
        .optional()
        .describe('Reason for overriding the maintenance windows. Required unless end is true.'),
      duration: durationWithin('1m', '30d')
        .default('2h')
        .describe('Duration of the override, from 1m to 30d.'),
      end: z.boolean().optional().describe('End the active override.'),
    })
    .refine(({ end, reason }) => end === true || reason !== undefined, {
      path: ['reason'],
      error: 'is required: specify the reason for overriding the maintenance windows',
    }),
  z.strictObject({ type: z.literal('FinishAdoption').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('AbortAdoption').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('ResumeAdoption').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('Cutover').describe(TYPE_TEXT), ...target, ...cutoverFields }),
  z.strictObject({ type: z.literal('RestartMigration').describe(TYPE_TEXT), ...target }),
  z.strictObject({
    type: z.literal('ResumeExpiry').describe(TYPE_TEXT),
    ...target,
    restore: nameText('orders-1')
      .optional()
      .describe(
        'A Restore of collections. The TTLs that it left out are set, and the TTL monitor is not changed.',
      ),
  }),
  z.strictObject({ type: z.literal('AcceptDataLoss').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('RetryPatch').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('SkipPatch').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('RevertPatch').describe(TYPE_TEXT), ...target }),
  z.strictObject({ type: z.literal('StartBalancer').describe(TYPE_TEXT), ...target }),
  z.strictObject({
    type: z.literal('StopBalancer').describe(TYPE_TEXT),
    ...target,
  }),
  z.strictObject({
    type: z.literal('Move').describe(TYPE_TEXT),
    ...target,
    member,
    host: nameText('db4').optional().describe('Target host. Chosen automatically if omitted.'),
    avoidHosts: z.array(nameText('db3')).default([]).describe('Hosts to exclude.'),
    avoidDomains: z
      .array(z.string().regex(/^[^=]+=.*$/, 'must be key=value, such as rack=r1'))
      .optional()
      .describe('Failure domains to exclude, such as rack=r1. Hosts without the key are excluded too.'),
  }),
]);
export type OperationSpec = DeepReadonly<z.output<typeof operationSpecSchema>>;
export type OperationType = OperationSpec['type'];

/** The operations that a Kubernetes resource can request. The others are fields of the MongoDB, or resources of their own. */
export const KUBERNETES_OPERATIONS = [
  'Restart',
  'Resync',
  'Compact',
  'Switchover',
  'Replace',
  'ForceReconfig',
  'RaiseFCV',
  'RotateUsers',
  'RotateKeyfile',
  'OverrideWindows',
  'StartBalancer',
  'StopBalancer',
  'ResumeExpiry',
  'AcceptDataLoss',
  'FinishAdoption',
  'AbortAdoption',
  'ResumeAdoption',
  'Cutover',
  'RestartMigration',
  'RetryPatch',
  'SkipPatch',
  'RevertPatch',
] as const satisfies readonly OperationType[];

/** On Kubernetes, cancelling is an operation too, because scheduled backups have no resource to delete. */
export const cancelSchema = z
  .strictObject({
    type: z.literal('Cancel').describe(TYPE_TEXT),
    ...target,
    operation: nameText('orders-restart-1')
      .optional()
      .describe('Operation to cancel, as the status of the MongoDB names it.'),
    backup: nameText('orders-1').optional().describe('Backup to cancel.'),
  })
  .refine(({ operation, backup }) => (operation === undefined) !== (backup === undefined), {
    path: ['operation'],
    error: 'is required unless backup is set, and not allowed with it',
  });

const operationStatus = z.strictObject({
  ...commonStatus,
  state: z.enum(OPERATION_STATES).optional().describe('State of the backup.'),
  completedMembers: z.array(z.string()).default([]).describe('Members that the operation has completed.'),
  currentMember: z.string().optional().describe('Member in progress.'),
  releasedPod: z
    .string()
    .optional()
    .describe('Pod of a replaced member that the operator may now delete with its claim.'),
  progressPercent: z.number().optional().describe('Progress, 0 to 100.'),
  cancellable: z.boolean().optional().describe('Whether the operation can be cancelled safely now.'),
  cancelRequested: z.boolean().optional().describe('Whether cancellation has been requested.'),
  requestedBy: z.string().optional().describe('User who made the request.'),
  attempts: z.int().optional().describe('Consecutive failures of the current step.'),
  nextTryAt: timestampText().optional().describe('When the current step will be retried.'),
  startedAt: timestampText().optional().describe('Start time.'),
  finishedAt: timestampText().optional().describe('Completion time.'),
});

/** A durable record of something that was asked for. */
export const operationSchema = envelope('Operation', operationSpecSchema, operationStatus);
export type Operation = DeepReadonly<z.output<typeof operationSchema>>;
