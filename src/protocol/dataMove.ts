/** The job that moves a member's volume to another directory of its host. */
import { z } from 'zod';
import { number, object, text } from './schema.ts';

export const dataMoveCommands = {
  /** Copies the volume while the member runs. The start with the restart token `id` then completes the move. */
  copyVolume: { id: text, directory: text },
  discardVolumeCopy: { id: text },
};

export const dataMoveReport = object({
  id: text,
  /** `switched`: the volume is in its new place, and the old files are not deleted yet. `failed`: the volume is where it was. */
  state: z.enum(['copying', 'copied', 'switching', 'switched', 'moved', 'failed']),
  /** Why it failed, or else the volume's new path. */
  message: text,
  /** Of the current pass over the files. */
  percent: number,
});
export type DataMoveReport = z.output<typeof dataMoveReport>;
