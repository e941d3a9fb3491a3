/** The record that Belay keeps beside a database's backups, so that the storage and its password are enough to recover it. */

import { z } from 'zod';
import { attempt } from '../../../../base/attempt.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { DeepReadonly } from '../../../../model/schema/fields.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';

const document = z.record(z.string(), z.unknown());
/** The name and the key of a Secret become a path in the store. */
const secretKey = z.string().regex(/^[a-z0-9][a-z0-9.-]*\/[\w-][\w.-]*$/);

const recordSchema = z.object({
  /** The name of the BackupStorage in the database's spec. */
  storage: z.string(),
  database: document,
  /** The MongoDBUsers of its namespace. */
  users: z.array(document),
  /** The MongoDBUsers of other namespaces, as `namespace/name`. Their Secrets are not the storage's to keep. */
  otherUsers: z.array(z.string()),
  /** The users' passwords and the supplied certificates, by `name/key`. */
  secrets: z.record(secretKey, z.string()),
  /** The key and certificate of the database's own CA. */
  ca: z.string().optional(),
  connection: z.object({
    connectionString: z.string(),
    publicConnectionString: z.string().optional(),
    tls: z.boolean(),
    caPem: z.string(),
  }),
});
export type DatabaseRecord = DeepReadonly<z.output<typeof recordSchema>>;

/** Null if the text is no record. It has secrets, so no error quotes it. */
export const parseRecord = (text: string): DatabaseRecord | null =>
  attempt(() => recordSchema.parse(JSON.parse(text)), null);

export function recordWarnings(failure: string | undefined): readonly ProblemDraft[] {
  if (failure === undefined) return [];
  const message = `a recovery would not have the current spec, users and CA, because their record cannot be saved on ${failure}`;
  return [
    problem('RecordOutdated', message, manual('correct the storage or its password; Belay keeps trying')),
  ];
}
