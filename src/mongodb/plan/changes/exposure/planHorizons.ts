import { editSpec } from '../../../../model/remedies/remedy.ts';
import { isAdopting } from '../../core/activity/adoption.ts';
import { stable } from '../../core/configInputs.ts';
import type { Step } from '../../core/decisions.ts';
import { configOf, isConfigStale, primaryOf } from '../../core/interpret.ts';
import { act, backingOff, blocked, type Planner, verdict, wait } from '../../core/planner.ts';
import { horizonConflict, withHorizons } from '../../lifecycle/membership/horizons.ts';
import { managedSet } from '../../lifecycle/membership/membership.ts';
import { keepsMajority } from '../../lifecycle/membership/reconfiguration.ts';

/** Sets the horizons of all members in one reconfiguration, which changes no vote and no `host`. */
export const planHorizons: Planner = (input) => {
  const { state, all } = input;
  const [set] = state.replicaSets;
  if (state.horizonNames === undefined || set?.role !== 'replicaSet' || set.stage !== 'ready') return null;
  // Every member needs the same horizons, and an external one has none.
  if (isAdopting(state)) return null;
  const [config, primary] = [configOf(all), primaryOf(all)];
  // The membership and health planners report these waits.
  if (config === null || primary === null || isConfigStale(set, all)) return null;
  const members = withHorizons(input, config.members);
  if (stable(members) === stable(config.members)) return null;
  const conflict = horizonConflict(members);
  if (conflict !== null) {
    const fix =
      "use different DNS names for a host's address, its public address and each of spec.connectivity.replicaSetHorizons";
    return verdict([
      blocked('ExposureUnavailable', conflict, editSpec(fix, 'spec.connectivity.replicaSetHorizons')),
    ]);
  }
  if (!keepsMajority(managedSet(state, all, config), members))
    return verdict([wait('WouldLoseMajority', 'the horizons will change when a majority is healthy')]);
  const names = Object.keys(members[0]?.horizons ?? {});
  const change = names.length === 0 ? 'remove the horizons' : `set the horizons: ${names.join(', ')}`;
  const step: Step = {
    kind: 'reconfig',
    replicaSet: set.name,
    via: primary.member.name,
    config: { ...config, version: config.version + 1, members },
    change,
  };
  return verdict([backingOff(input, 'reconfig', set.name) ?? act('ExposureChanged', [step], change)]);
};
