import type { ProvisioningStep } from '../../../plan/lifecycle/provisioning/types.ts';
import { deploy, growVolume, importMember, resize } from '../../core/infrastructure.ts';
import { publish } from '../../core/memberConfigs.ts';
import { done, type EffectTable } from '../../core/work.ts';
import { prepareAdoption } from '../../external/adoption/steps.ts';
import { findPredecessor } from '../removal/deletedDatabases.ts';

export const PROVISIONING_EFFECTS: EffectTable<ProvisioningStep> = {
  ensureCredentials: async (work) => {
    await work.credentials.ensure(work.state.uid);
    if (work.state.adoption !== undefined) await prepareAdoption(work);
    const predecessor = await findPredecessor(work);
    return done(predecessor ? { predecessor } : {});
  },
  import: (work, step) => importMember(work, step.member, step.placement),
  // The owner marker was verified during observation.
  adopt: () => done({}),
  deploy: (work, step) => deploy(work, step.member, step.version),
  publish: (work, step) => publish(work, step.member, step.configVersion),
  resize: (work, { member, cpus, memoryBytes }) => resize(work, member, { cpus, memoryBytes }),
  growVolume: (work, step) => growVolume(work, step.member, step.sizeBytes),
};
