/** Effects that start members on their data directories and make that data usable. */

import { formatConfigHash, parseConfigHash } from '../../../plan/core/configHash.ts';
import { configServerList } from '../../../plan/core/configInputs.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { isRouter } from '../../../plan/core/topology.ts';
import type { MemberState, State } from '../../../plan/core/types.ts';
import { keptBy } from '../../../plan/protection/restore/state.ts';
import { recreatedStatus } from '../../../plan/protection/restore/status.ts';
import type { DataStep } from '../../../plan/protection/restore/types.ts';
import { command, commandAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { type MemberSettings, publish } from '../../core/memberConfigs.ts';
import { MANAGER_ANNOTATION } from '../../core/names.ts';
import { done, type EffectTable, member, type Work } from '../../core/work.ts';
import { clearMethodSettings } from '../methods.ts';
import { PREPARATION_EFFECTS } from './snapshots/preparationEffects.ts';
import { reopen, resetUsers } from './stage.ts';

export const DATA_EFFECTS: EffectTable<DataStep> = {
  ...PREPARATION_EFFECTS,
  recreateRestore,
  setExpiry: (work, { member: name, expiry }) => command(work, name, { kind: 'setExpiry', expiry }),
  startMember: (work, { member: name, configVersion }) =>
    publish(work, name, configVersion, { settings: currentSettings(work.state, member(work, name)) }),
  stopMember: (work, { member: name, configVersion }) =>
    publish(work, name, configVersion, {
      settings: currentSettings(work.state, member(work, name)),
      run: 'stopped',
    }),
  reopenSet: async (work, { via, primary, replicaSet }) => {
    const isBlocked = work.state.restore?.reopening?.some(
      ({ name, blocked }) => name === replicaSet && blocked,
    );
    const unblock = (): Promise<Effect> =>
      commandAs(work, via, 'backup', { kind: 'setWriteBlock', blocked: false });
    const steps = [
      () => reopen(work, via),
      () => clearMethodSettings(work, via),
      () => resetUsers(work, via),
      ...(isBlocked ? [unblock] : []),
    ];
    for (const step of primary ? steps : steps.slice(0, 1)) {
      const { outcome } = await step();
      if (outcome.kind === 'unknown') return { outcome };
      if (outcome.kind === 'failed' && (primary || outcome.code !== 'NotWritablePrimary'))
        return { outcome: { ...outcome, retry: 'later' } };
    }
    return done();
  },
  discardData: (work, { member: name, epoch, directories }) =>
    command(work, name, { kind: 'discardData', epoch, directories }),
};

/** All members restart at once, so a change that has not been rolled out must not reach them. */
function currentSettings(state: State, target: MemberState): MemberSettings | undefined {
  const { activated } = target;
  const hashed = parseConfigHash(activated?.configHash);
  if (activated === null || hashed === null) return undefined;
  const { config, memoryBytes, cpus } = hashed;
  const configServers = isRouter(target) ? (configServerList(state) ?? '') : undefined;
  return {
    tlsMode: activated.tlsMode,
    cacheGb: activated.cacheGb,
    userConfig: config,
    limits: { memoryBytes, cpus },
    hash: formatConfigHash({ ...hashed, configServers }),
  };
}

/** The Restore has ended, so it never runs. If another one has taken its name, the data expires only by time. */
async function recreateRestore(
  { object, state, store, informer, clock }: Work,
  { uid, name }: StepOf<'recreateRestore'>,
): Promise<Effect> {
  const { metadata } = object;
  const key = { kind: 'Restore', namespace: metadata.namespace, name };
  const replaced = state.replacedCollections?.find((each) => each.uid === uid);
  const kept = keptBy(state, uid) ?? replaced;
  if (kept === undefined || (await store.get(key)) !== null) return done();
  const manager = metadata.annotations[MANAGER_ANNOTATION];
  informer.upsert(
    await store.create({
      ...key,
      annotations: manager === undefined ? {} : { [MANAGER_ANNOTATION]: manager },
      spec: {
        mongodbResourceRef: { name: metadata.name },
        namespaces: kept.namespaces,
        ...(replaced && { replace: true }),
      },
      status: { observedGeneration: 1, ...recreatedStatus(kept) },
      original: { uid, generation: 1, creationTimestamp: new Date(clock.now()).toISOString() },
    }),
  );
  return done();
}
