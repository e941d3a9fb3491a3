/** The steps with which a member takes the place of a standalone server, and gives it back. */

import { isAdoptionAt } from '../../core/activity/adoption.ts';
import {
  CONFIG_STEP,
  withConfigRejected,
  withConfigSent,
  withVersionUsed,
} from '../../core/configDelivery.ts';
import { refuse } from '../../core/guard.ts';
import { updateFacts, withStarted } from '../../core/prediction/model.ts';
import { BACKGROUND_STEP, harmless, memberTarget, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { processText } from '../discovery/standaloneProcess.ts';
import { withAdoption } from './state.ts';
import type { StandaloneState, StandaloneStep } from './types.ts';

const withStandalone = (state: State, change: StandaloneState): State =>
  withAdoption(state, { standalone: { ...state.adoption?.standalone, ...change } });

const ABORTING = {
  ...BACKGROUND_STEP,
  target: memberTarget,
  guard: (_: unknown, { state }: { readonly state: State }) =>
    isAdoptionAt(state, 'Aborting') ? null : refuse('Stale', 'the adoption is not being aborted'),
};

export const STANDALONE_STEPS: StepTable<StandaloneStep> = {
  replaceServer: {
    ...CONFIG_STEP,
    guard: () => null,
    onIntent: (state, step) => withAdoption(withConfigSent(state, step), { stage: 'Moving' }),
    onFailure: withConfigRejected,
    predict: (model, { member }) => withStarted(model, member),
    describe: (_, { state }) => {
      const server = state.adoption?.standalone?.server;
      return {
        impact: 'applications wait for one restart',
        effect: 'Outage',
        ...(server && { detail: processText(server) }),
      };
    },
  },
  stopReplacement: {
    ...ABORTING,
    onIntent: withVersionUsed,
    onSuccess: (state, { configVersion }) => withStandalone(state, { stoppedWith: configVersion }),
    predict: (model, { member, configVersion }) =>
      updateFacts(model, member, () => ({ configVersion, process: { kind: 'absent' }, database: null })),
    describe: ({ member }) => ({
      impact: 'the database is down until you start the standalone server',
      effect: 'Outage',
      detail: `stop ${member}`,
    }),
  },
  returnFiles: {
    ...ABORTING,
    onSuccess: (state, _, { leftovers }) =>
      withStandalone(state, { returned: { ...(leftovers && { leftovers }) } }),
    describe: () => harmless("apply the last writes, and remove the oplog and Belay's users from the files"),
  },
};
