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
        'Unrelated',
        'Unknown',
      ])
      .describe(
        "The backup's own contents, a file that all snapshots share, an altered or a missing part of the saved oplog, an error in replaying it, nothing that is stored, or not known.",
      ),
    from: timestampText()
      .optional()
      .describe('Time of the last entry before the damage, or of the entry that could not be replayed.'),
    to: timestampText().optional().describe('Time of the last entry in the damaged file.'),
  })
  .describe('Why the restore failed.');

export type RestoreCause = DeepReadonly<z.output<typeof restoreCauseSchema>>;
