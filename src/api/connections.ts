/** Connection strings and the passwords of database users. */

import { z } from 'zod';
import { unconfirmed } from './lockOut.ts';
import { DATABASE, routes } from './route.ts';
import { flag, named, object, text } from './schema.ts';

export const user = z.string({ error: 'is required: name of a MongoDBUser, or of a system user' });

const RESET = z.strictObject({
  password: z
    .string({ error: 'must be text' })
    .max(1024, { error: 'must have at most 1024 characters' })
    .optional()
    .describe('Generated if omitted.'),
  endConnections: z.boolean().optional().describe('Also log out the open connections of the user.'),
});

const connection = named('Connection', {
  connectionString: text,
  publicConnectionString: text.exactOptional().describe('Present with public routes or horizons.'),
  tls: flag,
  caPem: text,
  belayCaPem: text.exactOptional().describe('The CA that Belay would use in place of a supplied one.'),
  username: text.exactOptional(),
  password: text.exactOptional(),
  warning: text.exactOptional().describe('Why the login may not work.'),
});
export type Connection = z.output<typeof connection>;

export const CONNECTIONS = routes('MongoDB', {
  readConnection: {
    route: `GET ${DATABASE}/connection`,
    summary: 'Get a connection string without credentials',
    role: 'viewer',
    responses: { 200: ['Connection string, whether it needs TLS, and the CA to trust', connection] },
  },
  readConnectionWithPassword: {
    route: `POST ${DATABASE}/connection`,
    summary: 'Get a connection string with a user’s password',
    loses: [],
    role: 'admin',
    audit: 'secret-read',
    body: z.strictObject({ user }),
    responses: { 200: ['Connection string, whether it needs TLS, and the CA to trust', connection] },
  },
  resetPassword: {
    route: 'POST namespaces/{ns}/mongodbusers/{name}/password',
    summary: 'Replace a user’s password with a given or generated one',
    loses: [],
    role: 'operator',
    tag: 'MongoDBUser',
    body: RESET,
    optionalBody: true,
    responses: {
      200: [
        'Stored; applied says whether MongoDB has confirmed it',
        object({ applied: flag, unconfirmed: unconfirmed.exactOptional() }),
      ],
    },
  },
});
