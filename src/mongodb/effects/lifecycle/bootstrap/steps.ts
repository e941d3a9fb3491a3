import type { BootstrapStep } from '../../../plan/lifecycle/bootstrap/types.ts';
import { createFirstUser } from '../../changes/users/systemUsers.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';

export const BOOTSTRAP_EFFECTS: EffectTable<BootstrapStep> = {
  initiate: (work, { via, config }) => command(work, via, { kind: 'initiate', config }),
  createFirstUser: (work, step) => createFirstUser(work, step.via),
};
