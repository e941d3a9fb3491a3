/** The schema of `spec.watch`. */
import { z } from 'zod';
import { nameText } from '../schema/fields.ts';

export const watchSchema = z.strictObject({
  secretRef: z
    .strictObject({ name: nameText('orders-watch').describe('Name of the secret.') })
    .describe(
      'Secret with the key connectionString, for a user with the role clusterMonitor. Optional keys: ca.crt, and client.pem with a client key and certificate.',
    ),
  hosts: z
    .record(z.string(), nameText('db1'))
    .optional()
    .describe(
      "Host names for maintenance locks, by a member's hostname or host:port. Defaults to the Host with that address, or else the hostname.",
    ),
});
