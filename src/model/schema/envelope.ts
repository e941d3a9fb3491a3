/** The schemas that the objects of all kinds share. */
import { z } from 'zod';
import { type DeepReadonly, labelText, nameText, timestampText } from './fields.ts';
import { API_VERSION, DEFAULT_NAMESPACE, PHASES } from './meta.ts';

/** Metadata in Kubernetes' form. */
export const metadataSchema = z.strictObject({
  name: nameText('orders').describe('Name, unique within the kind and namespace. Immutable.'),
  namespace: labelText('default').default(DEFAULT_NAMESPACE).describe('Namespace of the object.'),
  uid: z.string().optional().describe('Unique ID assigned by the server. A recreated object gets a new UID.'),
  generation: z.int().min(0).optional().describe('Incremented by the server on every spec change.'),
  resourceVersion: z
    .string()
    .optional()
    .describe('Changes on every write. Include it in an update to detect concurrent modifications.'),
  labels: z.record(z.string(), z.string()).default({}).describe('Labels to select objects by.'),
  annotations: z
    .record(z.string(), z.string())
    .default({})
    .describe('Arbitrary metadata for users and tools.'),
  creationTimestamp: timestampText().optional().describe('When the object was created.'),
  deletionTimestamp: timestampText().optional().describe('When deletion was requested. Set by the server.'),
  finalizers: z
    .array(z.string())
    .optional()
    .describe('Cleanup tasks that must finish before the object is removed.'),
  generateName: z.string().optional().describe('Ignored. Accepted for compatibility with Kubernetes tools.'),
  selfLink: z.string().optional().describe('Ignored. Accepted for compatibility with Kubernetes tools.'),
  ownerReferences: z
    .array(z.unknown())
    .optional()
    .describe('Ignored. Accepted for compatibility with Kubernetes tools.'),
  managedFields: z
    .array(z.unknown())
    .optional()
    .describe('Ignored. Accepted for compatibility with Kubernetes tools.'),
});

/** One aspect of an object's state, with a reason that is the same in logs, events and metrics. */
export const conditionSchema = z.strictObject({
  type: z.string().describe('Type of the condition, such as Ready or Blocked.'),
  status: z.enum(['True', 'False', 'Unknown']).describe('Status of the condition.'),
  reason: z.string().describe('Machine-readable reason, in CamelCase.'),
  message: z.string().describe('Human-readable description.'),
  lastTransitionTime: timestampText().describe('When status last changed.'),
  observedGeneration: z.int().optional().describe('Generation the condition was computed for.'),
});

export type Condition = DeepReadonly<z.output<typeof conditionSchema>>;

/** What every status has. */
export const commonStatus = {
  observedGeneration: z.int().optional().describe('Most recent generation that was reconciled.'),
  phase: z.enum(PHASES).optional().describe('Overall state of the object.'),
  message: z.string().optional().describe('Human-readable explanation of the phase.'),
  conditions: z.array(conditionSchema).default([]).describe('Current conditions of the object.'),
  warnings: z.array(z.string()).default([]).describe('Warnings that do not block reconciliation.'),
} as const;

/** The envelope of a kind: apiVersion, kind, metadata, spec and status. */
export function envelope<Kind extends string, Spec extends z.ZodType, Status extends z.ZodType>(
  kind: Kind,
  spec: Spec,
  status: Status,
) {
  return z.strictObject({
    apiVersion: z.literal(API_VERSION).describe(`Always ${API_VERSION}.`),
    kind: z.literal(kind).describe(`Always ${kind}.`),
    metadata: metadataSchema.describe('Name, namespace, labels and server-managed metadata.'),
    spec: spec.describe('Desired state.'),
    status: status.optional().describe('Observed state. Read-only.'),
  });
}
