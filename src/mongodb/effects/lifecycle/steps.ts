/** Effects that create members and form replica sets and clusters from them. */
import { check } from '../../../base/error.ts';
import { reconfigLimit } from '../../../protocol/reconfigLimit.ts';
import type { BootstrapStep } from '../../plan/lifecycle/bootstrap/types.ts';
import type { MembershipStep } from '../../plan/lifecycle/membership/types.ts';
import type { ProvisioningStep } from '../../plan/lifecycle/provisioning/types.ts';
import type { ShardingStep } from '../../plan/lifecycle/sharding/types.ts';
import { createFirstUser } from '../changes/users/systemUsers.ts';
import { command, commandAs, outcomeOf, runAs } from '../core/commands.ts';
import { deploy, memberSpec, platform, resource } from '../core/infrastructure.ts';
import { publish } from '../core/memberConfigs.ts';
import { recoverySecrets } from '../core/names.ts';
import { done, type EffectTable } from '../core/work.ts';
import { prepareAdoption } from '../external/adoption/steps.ts';
import { prefixForSource } from '../protection/restore/systemNames.ts';
import { findPredecessor } from './removal/deletedDatabases.ts';

export const LIFECYCLE_EFFECTS: EffectTable<
  ProvisioningStep | BootstrapStep | MembershipStep | ShardingStep
> = {
  ensureCredentials: async (work) => {
    const { credentials, state, desired } = work;
    const source = state.restore?.dataSource ?? desired.clone;
    const recovered = await credentials.inherit(state.uid, desired, source);
    await credentials.ensure(state.uid);
    if (state.adoption !== undefined) await prepareAdoption(work);
    const predecessor = await findPredecessor(work);
    const found = { ...(predecessor && { predecessor }), ...(await prefixForSource(work, source)) };
    if (recovered === null) return done(found);
    const secretPrefixesToDelete = [recoverySecrets(desired.namespace, desired.name)];
    return { ...done({ recovered, ...found }), also: { secretPrefixesToDelete } };
  },
  import: async (work, { member, placement }) => {
    const spec = await memberSpec(work, member, work.desired.version);
    return done(await platform(work).createMember(spec, placement, work));
  },
  // The owner marker was verified during observation.
  adopt: () => done(),
  deploy: (work, step) => deploy(work, step.member, step.version),
  publish: (work, step) => publish(work, step.member, step.configVersion),
  resize: async (work, { member, cpus, memoryBytes }) => {
    const runtime = resource(work, member, 'serviceId');
    const started = await platform(work).resize?.(runtime, { cpus, memoryBytes }, work);
    check(started !== undefined, 'A4.9', 'the platform cannot resize a runtime');
    return done(started);
  },
  growVolume: async (work, { member, sizeBytes }) =>
    done(await platform(work).growVolume(resource(work, member, 'volumeId'), sizeBytes, work)),
  initiate: (work, { via, config }) => command(work, via, { kind: 'initiate', config }),
  createFirstUser: (work, step) => createFirstUser(work, step.via),
  reconfig: async (work, { via, config, forcedBy }) => {
    const force = forcedBy !== undefined && ({ force: true } as const);
    const options = { config, maxTimeMillis: reconfigLimit(config), ...force };
    const reply = await runAs(work, via, 'clusterAdmin', { kind: 'reconfig', ...options });
    const term = reply.kind === 'done' ? reply.result['term'] : undefined;
    return { outcome: outcomeOf(reply, typeof term === 'number' ? { term } : {}) };
  },
  addShard: (work, { via, shard }) => commandAs(work, via, 'clusterAdmin', { kind: 'addShard', shard }),
};
