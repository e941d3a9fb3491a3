/** A proof restores a small part of a snapshot on a temporary mongod, and reads it back. */
import { z } from 'zod';
import { valueOr } from '../../base/result.ts';
import type { Bytes } from '../../base/units.ts';
import { bytesText, type DeepReadonly, durationWithin, timestampText } from '../schema/fields.ts';
import { parseBytes } from '../schema/quantity.ts';

/** Not a default of the schema, because stored specs lack the field. */
const DEFAULT_MAX_DOWNLOAD = '1Gi';

export const proofPolicySchema = z.strictObject({
  enabled: z
    .boolean()
    .optional()
    .describe('Set to false to run no proofs, and to disregard the results of earlier ones.'),
  maxDownload: bytesText()
    .optional()
    .describe(
      `The most that a proof downloads of each replica set's files and oplog. In a night without a snapshot, the oplog does not count. Defaults to ${DEFAULT_MAX_DOWNLOAD}.`,
    ),
  readBackPeriod: durationWithin('1m', '365d')
    .optional()
    .describe(
      'All stored files of the snapshots and of the oplog archive are downloaded and checked once in this period, also without proofs. By default, only what each proof leaves of maxDownload is spent on that.',
    ),
});
export type ProofPolicy = DeepReadonly<z.output<typeof proofPolicySchema>>;

export const maxDownloadOf = ({ maxDownload = DEFAULT_MAX_DOWNLOAD }: ProofPolicy = {}): Bytes =>
  valueOr(parseBytes(maxDownload), 0);

const VERDICTS = ['Proven', 'Partial', 'Failed'] as const;

/** What an agent finds out about one replica set of a snapshot. */
export const proofVerdictSchema = z.object({
  state: z
    .enum(VERDICTS)
    .describe(
      'Proven: restored data was read back. Partial: only the build, the options and the keys were tested. Failed: the restore failed twice in a row.',
    ),
  message: z.string().describe('What was tested and what remains for a drill, or the error.'),
  cause: z
    .enum(['Setup', 'Damage', 'Snapshot', 'Oplog'])
    .optional()
    .describe(
      "Of a failure. Setup: the build, the options or the password restore no snapshot. Damage: stored files are missing or altered. Snapshot: mongod fails on the snapshot's files. Oplog: only the replay fails.",
    ),
  downloadedBytes: z.number().describe('An upper bound of the downloaded files and oplog.'),
  wholeOplog: z
    .object({
      downloadedBytes: z.number().describe('The downloaded oplog, in addition to the other downloads.'),
      readMillis: z.number().optional().describe('Time to read it once. Absent unless all of it was read.'),
    })
    .optional()
    .describe('Set if the proof stood in for a new snapshot, and so had to read all oplog since this one.'),
});
export type ProofVerdict = DeepReadonly<z.output<typeof proofVerdictSchema>>;

export const proofSchema = z.strictObject({
  ...proofVerdictSchema.shape,
  at: timestampText().describe('When the proof ended.'),
  failingSince: timestampText().optional().describe('When the first of the failed proofs in a row ended.'),
  target: timestampText().optional().describe('The time until which such a proof had to replay the oplog.'),
  provenTimes: z
    .array(timestampText())
    .optional()
    .describe('The targets that those proofs have reached, oldest first.'),
  setup: z
    .string()
    .describe('Changes with the build, the settings, the keys and the storage that were used.'),
});
export type Proof = DeepReadonly<z.output<typeof proofSchema>>;

export const proofSummarySchema = z.strictObject({
  state: z
    .enum([...VERDICTS, 'Pending', 'NotProven', 'Disabled'])
    .describe(
      "The result of the newest snapshot's proof. Pending: it is due or running. NotProven: it cannot run.",
    ),
  message: z.string().describe('What was proven, or why nothing was.'),
  backup: z.string().describe('Name of that snapshot.'),
  meanwhile: z
    .enum(VERDICTS)
    .optional()
    .describe(
      'While the proof is Pending and not overdue: the result of lastProven, if it applies to the current setup.',
    ),
  lastProven: z
    .strictObject({
      backup: z.string().describe('Name of the snapshot.'),
      at: timestampText().describe('When its proof ended.'),
    })
    .optional()
    .describe('The newest snapshot that has passed its proof.'),
});
export type ProofSummary = DeepReadonly<z.output<typeof proofSummarySchema>>;
