import type { DataMoveStep } from '../../../plan/changes/dataMove/types.ts';
import { command, startJob } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';

export const DATA_MOVE_EFFECTS: EffectTable<DataMoveStep> = {
  copyVolume: (work, { member, id, directory }) =>
    startJob(work, member, { kind: 'copyVolume', id, directory }),
  discardVolumeCopy: (work, { member, id }) => command(work, member, { kind: 'discardVolumeCopy', id }),
};
