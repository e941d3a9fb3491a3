import type { RolloutStep } from '../../plan/rollout/types.ts';
import { command, commandAs } from './commands.ts';
import { deploy } from './infrastructure.ts';
import { publish } from './memberConfigs.ts';
import { type EffectTable, member, primaryPrecondition } from './work.ts';

/** Never forced: the server refuses if no secondary catches up in time. */
const STEP_DOWN = { forSeconds: 60, catchUpSeconds: 10 };

export const ROLLOUT_EFFECTS: EffectTable<RolloutStep> = {
  reload: (work, step) =>
    publish(work, step.member, step.configVersion, {
      proviso: primaryPrecondition(work, member(work, step.member)),
    }),
  upgrade: (work, step) => deploy(work, step.member, step.version),
  stepDown: (work, step) =>
    commandAs(work, step.member, 'clusterAdmin', (as) => ({ kind: 'stepDown', as, ...STEP_DOWN })),
  setFcv: async (work, { via, version }) => {
    const as = await work.credentials.login(work.state.uid, 'clusterAdmin');
    return command(work, via, { kind: 'setFcv', as, version });
  },
  resizeOplog: (work, step) =>
    commandAs(work, step.member, 'clusterAdmin', (as) => ({ kind: 'resizeOplog', as, sizeMB: step.sizeMB })),
};
