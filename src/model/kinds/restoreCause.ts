/** Why a restore failed. The code that raises the error sets it, and it decides which backups and times Belay still offers. */
import { z } from 'zod';
import { type DeepReadonly, timestampText } from '../schema/fields.ts';

export const restoreCauseSchema = z
  .object({
    code: z
      .enum([
        'BackupUnusable',
        'RepositoryDamaged',
        'OplogDamaged',
        'OplogMissing',
        'ReplayFailed',
        'TransformFailed',
        'Unrelated',
        'Unknown',
      ])
      .describe(
        "The backup's own contents, a file that all snapshots share, an altered or a missing part of the saved oplog, an error in replaying it, a step of spec.transform, nothing that is stored, or not known.",
      ),
    inSharedFiles: z
      .boolean()
      .optional()
      .describe('Stored files read wrong that other snapshots may need too.'),
    from: timestampText()
      .optional()
      .describe('Time of the last entry before the damage, or of the entry that could not be replayed.'),
    to: timestampText().optional().describe('Time of the last entry in the damaged file.'),
    message: z.string().optional().describe('What failed, without its consequences and the advice.'),
  })
  .describe('Why the restore failed.');

export type RestoreCause = DeepReadonly<z.output<typeof restoreCauseSchema>>;

const HOST_ERRORS = [
  /no space left|quota exceeded|out of memory|cannot allocate|too many open files|input\/output error/i,
  /timed out|i\/o timeout|deadline exceeded|connection (reset|refused)/i,
];
const BAD_FILE = /invalid BSONSize|crc mismatch/i;
const REJECTED_DATA =
  /E11000|\((BadValue|BSONObjectTooLarge|CannotCreateIndex|DocumentValidationFailure|DuplicateKey|ImmutableField|InvalidOptions|Location17419|NamespaceExists|NamespaceNotFound|TypeMismatch|UpdateOperationFailed)\)/;
const FAILED_ENTRY = /\(document omitted\) on .*? at (\d{4}-\S+Z)/;

/** Whether a program's output blames its host or the network. An error about the data may only be the consequence. */
export const showsHostError = (output: string): boolean => HOST_ERRORS.some((error) => error.test(output));

/** Classifies an error of mongod or a backup tool, which report only text. The documents in `output` must be redacted. */
export function causeOfOutput(output: string): RestoreCause {
  if (showsHostError(output)) return { code: 'Unrelated' };
  if (!BAD_FILE.test(output) && !REJECTED_DATA.test(output)) return { code: 'Unknown' };
  const inDump =
    output.includes('mongorestore') || (BAD_FILE.test(output) && !output.includes('replay chunk'));
  if (inDump) return { code: 'BackupUnusable' };
  const from = FAILED_ENTRY.exec(output)?.[1];
  return { code: 'ReplayFailed', ...(from && { from }) };
}
