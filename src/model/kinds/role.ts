/** User-defined roles, and the authentication restrictions that roles and users share. */
import { z } from 'zod';
import { someText } from '../schema/fields.ts';

export const restrictionsSchema = z.array(
  z.strictObject({
    clientSource: z.array(z.string()).optional().describe('Client IP addresses or CIDR ranges.'),
    serverAddress: z.array(z.string()).optional().describe('Server IP addresses or CIDR ranges.'),
  }),
);

/** An authentication restriction that no client can meet. */
export const NOWHERE = [{ clientSource: ['0.0.0.0/32'] }];

const resourceSchema = z.strictObject({
  db: z.string().optional().describe('Database; empty for all.'),
  collection: z.string().optional().describe('Collection; empty for all.'),
  system_buckets: z
    .string()
    .optional()
    .describe('The buckets of this time series collection; empty for all. Replaces collection.'),
  cluster: z.boolean().optional().describe('The cluster as a whole; excludes the other fields.'),
  anyResource: z
    .boolean()
    .optional()
    .describe('Every resource, including system collections; excludes the other fields.'),
});

/** A role with its own privileges. */
export const roleSchema = z.strictObject({
  role: someText().describe('Name of the role.'),
  db: someText().describe('Database the role is defined in.'),
  privileges: z
    .array(
      z.strictObject({
        actions: z
          .array(someText())
          .min(1, { error: 'must contain at least one action' })
          .describe('Permitted actions.'),
        resource: resourceSchema.describe('Resource that the actions apply to.'),
      }),
    )
    .default([])
    .describe('Privileges that the role grants.'),
  roles: z
    .array(
      z.strictObject({
        role: someText().describe('Name of the role.'),
        db: someText().describe('Database of the inherited role.'),
      }),
    )
    .default([])
    .describe('Roles from which this role inherits privileges.'),
  authenticationRestrictions: restrictionsSchema
    .default([])
    .describe('Client and server addresses that users with this role are restricted to.'),
});
