import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

const eventSpec = z.strictObject({
  regarding: z
    .strictObject({
      kind: z.string().describe('Kind of the object.'),
      namespace: z.string().optional().describe('Namespace of the object.'),
      name: z.string().describe('Name of the object.'),
      uid: z.string().optional().describe('UID of the object.'),
    })
    .describe('The object that the event is about.'),
  type: z.enum(['Normal', 'Warning']).describe('Normal or Warning.'),
  reason: z.string().describe('Machine-readable reason for the event, in CamelCase.'),
  message: z.string().describe('Human-readable description.'),
  count: z.int().min(1).default(1).describe('Number of occurrences.'),
  firstTimestamp: timestampText().optional().describe('Time of the first occurrence.'),
  lastTimestamp: timestampText().optional().describe('Time of the most recent occurrence.'),
  timestamps: z
    .array(timestampText())
    .optional()
    .describe('Times of the first and the last 51 occurrences, within the requested period.'),
});

/** Something that happened. Equal events are one with a count. */
export const eventSchema = envelope('Event', eventSpec, z.strictObject({ ...commonStatus }));
export type BelayEvent = DeepReadonly<z.output<typeof eventSchema>>;
