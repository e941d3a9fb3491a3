/** What a restore of collections has left out: TTLs, users and roles, and other differences from the source. */
import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';
import { OMISSIONS_COLLECTION } from './omissionsCollection.ts';

/** The longest list in an agent's report and in a status. */
export const MAX_LISTED_OMISSIONS = 200;

const ttlSchema = z.strictObject({
  namespace: z.string().describe('The name that the restore gave the collection.'),
  index: z
    .string()
    .exactOptional()
    .describe('Name of the index. Absent for the TTL of a time series or clustered collection.'),
  expireAfterSeconds: z.number().describe('The value at the target time.'),
});
export type OmittedTtl = DeepReadonly<z.output<typeof ttlSchema>>;

const accountSchema = z.strictObject({
  kind: z.enum(['user', 'role']).describe('Whether it is a user or a role.'),
  name: z.string().describe('Its database and its name, such as shop.app.'),
  obstacle: z.string().exactOptional().describe('Why no restore brings it back, and what to do instead.'),
});
export type ListedAccount = DeepReadonly<z.output<typeof accountSchema>>;

export const omissionsSchema = z.strictObject({
  ttls: z
    .array(ttlSchema)
    .describe('The TTLs that were left out. A ResumeExpiry operation with spec.restore sets them.'),
  missingUsers: z
    .array(accountSchema)
    .describe('The users and roles that the restored databases had at the target time, and lack now.'),
  restoredUsers: z.array(accountSchema).describe('The users and roles that this restore has brought back.'),
  notes: z.array(z.string()).describe('The other differences from the source.'),
  totals: z
    .strictObject({
      ttls: z.int().describe('Number of omitted TTLs.'),
      missingUsers: z.int().describe('Number of missing users and roles.'),
      restoredUsers: z.int().describe('Number of restored users and roles.'),
      notes: z.int().describe('Number of other differences.'),
    })
    .describe(
      `The lengths of the complete lists. The status has the first ${MAX_LISTED_OMISSIONS} entries of each, and the collection admin.${OMISSIONS_COLLECTION} has all entries of a longer one.`,
    ),
});
export type Omissions = DeepReadonly<z.output<typeof omissionsSchema>>;
export type OmissionLists = Omit<Omissions, 'totals'>;
