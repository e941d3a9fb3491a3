/** The record that Belay keeps beside a database's backups, so that the storage and its password are enough to recover it. */

import { z } from 'zod';
import { attempt } from '../../../../base/attempt.ts';
import { revocationSchema } from '../../../../model/kinds/revocation.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { DeepReadonly } from '../../../../model/schema/fields.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';

const document = z.record(z.string(), z.unknown());
/** The name and the key of a Secret become a path in the store. */
const secretKey = z.string().regex(/^[a-z0-9][a-z0-9.-]*\/[\w-][\w.-]*$/);

const recordSchema = z.object({
  /** The store's schema, whose form the documents have. Only the file has it, and not before 0.8.0. */
  schema: z.number().optional(),
  /** The name of the BackupStorage in the database's spec. */
  storage: z.string(),
  database: document,
  /** The MongoDBUsers of its namespace. */
  users: z.array(document),
  /** The MongoDBUsers of other namespaces, as `namespace/name`. Their Secrets are not the storage's to keep. */
  otherUsers: z.array(z.string()),
  /** The revocations of its users and their passwords. Absent if there are none. */
  revocations: z.array(revocationSchema).optional(),
  /** The users' passwords and the supplied certificates, by `name/key`. */
  secrets: z.record(secretKey, z.string()),
  /** The key and certificate of the database's own CA. */
  ca: z.string().optional(),
  /** Why it has no secrets. */
  withheld: z.enum(['NotApproved', 'TurnedOff']).optional(),
  /** The state and the members' keys, which open only together with a member's host. `version` changes with the content. */
  handover: z.object({ version: z.string(), keys: z.array(z.string()), data: z.string() }).optional(),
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

/** The same content gives another `handover` each time that it is encrypted. */
export const comparableRecord = (record: DatabaseRecord): unknown =>
  JSON.parse(JSON.stringify({ ...record, handover: record.handover?.version }));

export const secretNamesIn = ({
  secrets,
  ca,
  handover,
}: Pick<DatabaseRecord, 'secrets' | 'ca' | 'handover'>): readonly string[] => [
  ...Object.keys(secrets),
  ...(ca === undefined ? [] : ["the CA's key"]),
  ...(handover === undefined ? [] : ['the keyfile and system passwords']),
];

/** `Frozen`: the storage has lost its approval, and keeps the last record with secrets. */
export interface RecordNote {
  readonly storage: string;
  readonly kind: 'NotApproved' | 'TurnedOff' | 'Frozen' | 'NotReviewed' | 'Shared';
}

export function noteProblem({ storage, kind }: RecordNote): ProblemDraft {
  const approve: Remedy = {
    action: 'ApproveStorage',
    storage,
    description: `if only admins can read BackupStorage ${storage} and know its password, approve it as an admin`,
  };
  const lacks = `a recovery from BackupStorage ${storage} would lack the users' passwords and the CA, and could not take running members over`;
  switch (kind) {
    case 'NotApproved':
      return problem(
        'StorageNotApproved',
        `${lacks}, because no admin has set or approved its location and password`,
        approve,
      );
    case 'Frozen':
      return problem(
        'StorageNotApproved',
        `a recovery from BackupStorage ${storage} would lack the current spec, passwords and CA, because no admin has approved the change of its location or password`,
        approve,
      );
    case 'TurnedOff':
      return problem('SecretsNotRecorded', `${lacks}, because its spec.encryption.recordSecrets is false`);
    case 'NotReviewed':
      return problem(
        'StorageNotReviewed',
        `BackupStorage ${storage} gets the users' passwords and the CA's key, and no admin has reviewed it since the upgrade of Belay`,
        approve,
        manual(
          'otherwise set its spec.encryption.recordSecrets to false, and then reset the passwords and rotate the CA',
        ),
      );
    case 'Shared':
      return problem(
        'StorageShared',
        `another namespace has the location and the password of BackupStorage ${storage}, so its admins can read the backups, the users' passwords and the CA's key`,
        manual('move the backups to a storage with a password of its own'),
      );
  }
}
