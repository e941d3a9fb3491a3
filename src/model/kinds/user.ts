import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  type DeepReadonly,
  nameText,
  objectReference,
  secretKeyReference,
  someText,
  timestampText,
} from '../schema/fields.ts';
import { restrictionsSchema } from './role.ts';

/** Database of users whose identity is kept outside, such as X.509 subjects. */
export const EXTERNAL_DB = '$external';

/** Role of a user. */
const userRoleSchema = z.strictObject({
  name: someText().describe('Name of the role, such as readWrite.'),
  db: someText().describe('Database the role is granted on.'),
});

/** Spec of a MongoDBUser. */
export const userSpecSchema = z.strictObject({
  username: someText().describe('Username in MongoDB. Does not have to be a DNS name.'),
  db: someText()
    .default('admin')
    .describe(`Authentication database. Defaults to admin; use ${EXTERNAL_DB} for X.509 users.`),
  mongodbResourceRef: objectReference('MongoDB').describe('The MongoDB the user belongs to.'),
  passwordSecretKeyRef: secretKeyReference('password')
    .optional()
    .describe(
      'Secret that contains the password. If omitted, a password is generated and stored in the connection string secret.',
    ),
  scramSecretKeyRef: secretKeyReference('credentials')
    .optional()
    .describe(
      'Secret with precomputed SCRAM credentials instead of a password: the credentials field of usersInfo, as JSON.',
    ),
  roles: z.array(userRoleSchema).default([]).describe('Roles granted to the user.'),
  authenticationRestrictions: restrictionsSchema
    .optional()
    .describe('Addresses from which and to which the user may connect; one entry must match.'),
  mechanisms: z
    .array(z.enum(['SCRAM-SHA-256', 'SCRAM-SHA-1']))
    .min(1, { error: 'must contain at least one mechanism, or be omitted' })
    .optional()
    .describe('SCRAM mechanisms to create credentials for; by default all that the server offers.'),
  customData: z.record(z.string(), z.unknown()).optional().describe('Any data to store with the user.'),
  connectionStringSecretName: nameText('orders-app')
    .optional()
    .describe('Secret to write connection strings, user name and password to.'),
});

const userStatusSchema = z.strictObject({
  ...commonStatus,
  username: z
    .string()
    .optional()
    .describe('Last applied username. If the username changes, the previous user is dropped.'),
  db: z.string().optional().describe('Last applied authentication database.'),
  roles: z.array(userRoleSchema).default([]).describe('Last applied roles.'),
  connectionStringSecretName: z.string().optional().describe('Secret that holds the connection strings.'),
  lastApplied: timestampText().optional().describe('When the database last confirmed the user.'),
});

/** A user of a database. */
export const mongodbUserSchema = envelope('MongoDBUser', userSpecSchema, userStatusSchema);
export type MongoDBUser = DeepReadonly<z.output<typeof mongodbUserSchema>>;

/** The five users the control plane keeps in every database; documents may not define them in `admin`. */
export const SYSTEM_USERNAMES = [
  'userAdmin',
  'clusterAdmin',
  'clusterMonitor',
  'backup',
  'databaseAdmin',
] as const;
