import type { CompactionStep } from '../../../plan/changes/compaction/types.ts';
import { runningWork } from '../../../plan/core/operations/running.ts';
import { command, startJob } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';

export const COMPACTION_EFFECTS: EffectTable<CompactionStep> = {
  // The agent gets durations, because its clock may differ.
  compact: (work, { member, id, until, asSecondary = false }) => {
    const now = work.clock.now();
    const operation = runningWork(work.state, 'Compact');
    return startJob(work, member, {
      kind: 'compact',
      id,
      asSecondary,
      collections: operation?.work.collections ?? [],
      forMillis: Math.max(0, until - now),
      ageMillis: Math.max(0, now - (operation?.startedAt ?? now)),
    });
  },
  stopCompaction: (work, { member }) => command(work, member, { kind: 'stopCompaction' }),
};
