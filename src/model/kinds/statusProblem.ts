/** The entries of `status.problems`, and their remedies. */
import { z } from 'zod';
import { ACTIONS } from '../remedies/actions.ts';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';
import { lockSchema } from './health.ts';
import { type ProblemSource, problemInfo } from './problemTable.ts';

export const remedySchema = z.strictObject({
  reason: z.string().describe('Reason of the block, condition or warning that the remedy addresses.'),
  source: z
    .string()
    .optional()
    .describe('Type of the condition that the remedy addresses, or Warning. Absent for a block or a fault.'),
  action: z.string().describe(`What to do: ${Object.keys(ACTIONS).join(', ')}. More actions may be added.`),
  description: z.string().describe('The remedy and when to use it, for people.'),
  command: z.string().optional().describe('Shell command for the remedy, if there is one.'),
  losesData: z.boolean().describe('Whether the remedy can discard acknowledged writes.'),
  member: z.string().optional().describe('Member to act on.'),
  host: z.string().optional().describe('Host to act on.'),
  site: z.string().optional().describe('Site to fail over from.'),
  field: z.string().optional().describe('Field of the spec to change.'),
  patch: z.string().optional().describe('JSON merge patch that makes the change.'),
  collection: z.string().optional().describe('Collection to compact.'),
  version: z.string().optional().describe('MongoDB version to install.'),
  backup: z.string().optional().describe('Backup to restore, cancel or validate.'),
  backupType: z.string().optional().describe('Type of the backup to create.'),
  storage: z
    .string()
    .optional()
    .describe('BackupStorage for the backup to create, if not the main one, or to change or approve.'),
  time: timestampText().optional().describe('Point in time to restore to.'),
  since: timestampText().optional().describe('Start of the part of the log to read.'),
  until: timestampText().optional().describe('End of the part of the log to read.'),
  position: z.string().optional().describe('Oplog position to restore to.'),
  restore: z.string().optional().describe('Restore to act on.'),
  operation: z.string().optional().describe('Operation to cancel.'),
  keepBackups: z.boolean().optional().describe('Whether the deletion keeps the backups.'),
  acceptLoss: z.string().optional().describe('The kind of loss that the deletion must accept.'),
});
export type RemedyStatus = DeepReadonly<z.output<typeof remedySchema>>;

export const crashSchema = z.strictObject({
  member: z.string().describe('Member whose process ended.'),
  at: timestampText().describe("When it ended, by its host's clock."),
  exitCode: z.int().optional().describe('Exit code of the process.'),
  signal: z.string().optional().describe('Signal that ended the process.'),
  osError: z
    .strictObject({
      code: z.string().describe('Name of the error, such as EMFILE.'),
      message: z.string().describe('Text of the error.'),
    })
    .optional()
    .describe("The operating system's error in the last log lines."),
  limit: z.string().optional().describe('Limit that ended the process, such as OpenFiles.'),
  logLines: z
    .array(z.string())
    .describe('The last errors that the process logged, oldest first, without secrets and documents.'),
});
export type CrashStatus = DeepReadonly<z.output<typeof crashSchema>>;

const limitSchema = z.strictObject({
  name: z.string().describe('Name of the limit, such as Connections. More may be added.'),
  used: z.number().optional().describe('Use at the last change of a tenth of the limit.'),
  max: z.number().optional().describe('Value of the limit.'),
  clients: z
    .array(
      z.strictObject({
        address: z.string().describe('Address of the client.'),
        application: z.string().optional().describe('Its appName, or else its driver.'),
        connections: z.number().describe('Number of its connections.'),
      }),
    )
    .optional()
    .describe('The clients with the most connections.'),
});

const detailsSchema = z.strictObject({
  reason: z.string().optional().describe('Reason in the condition or remedy, if the code has several.'),
  replicaSet: z.string().optional().describe('Replica set that an outage or a block concerns as a whole.'),
  members: z.array(z.string()).optional().describe('Members that a fault or a block concerns.'),
  expected: z.boolean().optional().describe('A planned change or a maintenance lock explains the fault.'),
  measured: z.boolean().optional().describe('An agent has measured that majority writes wait.'),
  host: z.string().optional().describe('Host that has the files in path.'),
  path: z.string().optional().describe('Directory with the files that the problem concerns.'),
  lock: lockSchema.optional().describe('Maintenance lock that explains the fault.'),
  limit: limitSchema.optional().describe('Limit that the member is near or has reached.'),
  crashCount: z.int().optional().describe('Number of crashes in a row that Belay has seen.'),
  crashes: z.array(crashSchema).optional().describe('The last crash of up to three of the members.'),
});
export type ProblemDetails = DeepReadonly<z.output<typeof detailsSchema>>;

export const statusProblemSchema = z.strictObject({
  code: z.string().describe('Kind of the problem. More codes may be added.'),
  subject: z
    .string()
    .optional()
    .describe('Members, replica set, storage or other object concerned. Absent for the whole database.'),
  since: timestampText().describe('When the problem was first seen, or when a measured stall began.'),
  message: z.string().describe('The problem, for people.'),
  remedies: z
    .array(remedySchema.omit({ reason: true, source: true }))
    .describe('What to do. Remedies that lose no data come first.'),
  details: detailsSchema.optional().describe('Facts for programs, depending on the code.'),
});
export type StatusProblem = DeepReadonly<z.output<typeof statusProblemSchema>>;

/** The name under which conditions, events and `status.remedies` show a problem. */
export const reasonOf = ({ code, details }: Pick<StatusProblem, 'code' | 'details'>): string =>
  details?.reason ?? problemInfo(code)?.reason ?? code;

/** The problems that this condition or other part of a status shows. */
export const problemsIn = (
  status: { readonly problems?: readonly StatusProblem[] | undefined } | null,
  source: ProblemSource,
): readonly StatusProblem[] =>
  status?.problems?.filter(({ code }) => problemInfo(code)?.source === source) ?? [];

export const messagesOf = (problems: readonly StatusProblem[]): string =>
  [...new Set(problems.map(({ message }) => message))].join('; ');
