import type { BootstrapStep } from '../../plan/lifecycle/bootstrap/types.ts';
import { command } from './commands.ts';
import { createFirstUser } from './systemUsers.ts';
import type { EffectTable } from './work.ts';

export const BOOTSTRAP_EFFECTS: EffectTable<BootstrapStep> = {
  initiate: (work, { via, config }) => command(work, via, { kind: 'initiate', config }),
  createFirstUser: (work, step) => createFirstUser(work, step.via),
};
